#pragma once

#include <memory>
#include <optional>

#include "truss/archive/times.h"
#include "truss/client/client.h"

namespace truss::archive {

/// The answers of one call, queued until their reader comes for them. With a few MB waiting the
/// member is held back. The destructor ends the call. *Thread:* one.
class Inbox {
 public:
  struct Message {
    SharedBytes bytes;
    Time arrived;
  };
  /// `clock` and `member` are borrowed; `path` is a literal.
  /// \param more_requests  the call is a stream both ways, which stays open
  Inbox(const Clock& clock, client::Client& member, std::string_view path, ByteView request,
        bool more_requests = false);
  ~Inbox();
  Inbox(const Inbox&) = delete;
  Inbox& operator=(const Inbox&) = delete;

  /// nullopt if none waits. *Errors:* that of the call, after its last message.
  Result<std::optional<Message>> take();
  /// Returns after `patience`, or earlier when much waits or the call is over. Single messages wake
  /// nobody: they are cheaper in batches.
  void wait(Duration patience);
  /// The call's status once it is over, even if messages still wait.
  std::optional<Error> status() const;
  /// It ended well, and all was taken.
  bool finished() const;

 private:
  struct Queue;
  std::shared_ptr<Queue> queue_;
};

}  // namespace truss::archive
