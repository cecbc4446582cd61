#pragma once

#include <memory>
#include <mutex>

#include "truss/net/tls_reloader.h"

namespace truss::net {

/// The files from which TlsContext::load() has made a context, which renewed() reads again.
/// Thread: any.
class TlsSource {
 public:
  /// Returns null unless the files can be read again without `files`.
  static std::unique_ptr<TlsSource> of(const TlsContext& loaded, FileSystem& files,
                                       TlsOptions options, const TlsFiles& contents);
  /// An application may delete its files once it has loaded them, so an unusable file changes
  /// nothing.
  TlsSource(const TlsContext& loaded, TlsOptions options, const TlsFiles& contents)
      : reloader_(loaded, contents, std::move(options), TlsReloader::UnusableTrust::kKeepPrevious) {
  }

  /// Errors: why one of the files is unusable.
  Result<> reload();

 private:
  std::mutex mutex_;  ///< guards `reloader_`
  TlsReloader reloader_;
};

}  // namespace truss::net
