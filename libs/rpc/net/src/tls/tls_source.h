#pragma once

#include <memory>
#include <mutex>

#include "truss/net/tls_renewal.h"

namespace truss::net {

/// The files from which a context was loaded, and the context of their newest valid contents.
/// Thread: any.
class TlsSource {
 public:
  /// Returns null unless the files can be read again without `files`.
  static std::unique_ptr<TlsSource> of(FileSystem& files, TlsOptions options,
                                       const TlsFiles& contents);
  TlsSource(TlsOptions options, const TlsFiles& contents)
      : options_(std::move(options)), seen_(contents), used_(contents) {}

  /// The context is null until the files change.
  RenewedContext current();

 private:
  Result<> reload();

  const TlsOptions options_;
  std::mutex mutex_;  ///< guards the members below
  TlsFiles seen_;     ///< the last valid contents
  TlsFiles used_;     ///< `seen_` with the CAs of earlier contents
  std::shared_ptr<const TlsContext> context_;
};

}  // namespace truss::net
