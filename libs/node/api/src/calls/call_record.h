#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>

#include "calls/finished_call.h"
#include "calls/method.h"
#include "truss/server/request_origin.h"

namespace truss::api {

/// The state of one unary call from its start to its audit line. For a write, the server also holds
/// the record. It reads the client's names from the record and reports the revision to it, possibly
/// after the call has failed.
///
/// Thread: the one that currently works on the call; any for the functions of RequestOrigin.
class CallRecord : public server::RequestOrigin {
 public:
  /// `request` is canonical, or empty if it was malformed. `bytes_in` is its size as received.
  CallRecord(const Method& method, const CallInfo& info, SharedBytes request, std::size_t bytes_in,
             MonoTime start);

  /// Makes the layers below report the cost and the revision of the call to `record`.
  template <class Record>
  static void attach(const std::shared_ptr<Record>& record, CallInfo& info) {
    CallRecord& self = *record;
    info.cost = &self.cost_;
    if (self.summary_.kind != RequestKind::kRead) info.requester.origin = record;
  }

  const CallCost& cost() const { return cost_; }
  /// Returns the measured work of a call that ends at `now`.
  Duration work(MonoTime now) const {
    return cost_.work + (now - cost_.working_since.value_or(now)) + Duration(apply_time_);
  }
  ByteView first_key() const { return summary_.first_key; }
  /// The result is valid until close().
  FinishedCall finished(const Result<SharedBytes>& answer, MonoTime now) const;
  /// Writes the call's audit line if the log covers the call, and releases the request.
  void close(const FinishedCall& call);

  server::ClientNames client() const override;
  void changed(server::Change change) override;
  void applied_in(Duration time) override { apply_time_ += time.count(); }

 private:
  const Method& method_;
  const Method* const on_behalf_of_;
  SharedBytes request_;
  const std::size_t bytes_in_;
  const RequestSummary summary_;
  const MonoTime start_;
  AuditLog* const audit_;  // null unless the audit log covers the call
  CallCost cost_;
  std::atomic<Duration::rep> apply_time_{0};

  mutable std::mutex mutex_;  // guards the fields below once the server shares the record
  Caller caller_;
  std::optional<server::Change> change_;
  std::string late_fields_;  // set when the call has failed without a revision
};

}  // namespace truss::api
