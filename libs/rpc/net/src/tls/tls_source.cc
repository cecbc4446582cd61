#include "tls/tls_source.h"

#include <filesystem>

#include "tls/tls_context.h"
#include "truss/common/host_paths.h"
#include "truss/common/input_files.h"
#include "truss/net/tls_renewal.h"

namespace truss::net {

std::unique_ptr<TlsSource> TlsSource::of(const TlsContext& loaded, FileSystem& files,
                                         TlsOptions options, const TlsFiles& contents) {
  if (!uses_host_paths(files)) return nullptr;
  for (std::string* path :
       {&options.ca_file, &options.cert_file, &options.key_file, &options.crl_file}) {
    if (path->empty()) continue;
    // A pipe can be read only once, and the number of a descriptor may be reused.
    if (named_descriptor(*path) || is_stream(*path)) return nullptr;
    // The working directory may change. Links stay unresolved, because a renewal may replace them.
    std::error_code error;
    *path = std::filesystem::absolute(*path, error).string();
    if (error) return nullptr;
  }
  return std::make_unique<TlsSource>(loaded, std::move(options), contents);
}

Result<> TlsSource::reload() {
  PosixFileSystem files;
  const std::lock_guard lock(mutex_);
  reloader_.reload(files);
  return reloader_.status().all();
}

RenewedContext renewed(const std::shared_ptr<const TlsContext>& loaded) {
  const auto& source = loaded->impl().source;
  Result<> status = source != nullptr ? source->reload() : Result<>();
  return {loaded->impl().lineage->current(loaded).context, std::move(status)};
}

}  // namespace truss::net
