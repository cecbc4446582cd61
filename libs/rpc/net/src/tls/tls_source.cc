#include "tls/tls_source.h"

#include <filesystem>

#include "tls/tls_context.h"
#include "truss/common/host_paths.h"
#include "truss/common/input_files.h"

namespace truss::net {

std::unique_ptr<TlsSource> TlsSource::of(FileSystem& files, TlsOptions options,
                                         const TlsFiles& contents) {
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
  return std::make_unique<TlsSource>(std::move(options), contents);
}

RenewedContext TlsSource::current() {
  const std::lock_guard lock(mutex_);
  Result<> status = reload();
  return {context_, std::move(status)};
}

Result<> TlsSource::reload() {
  PosixFileSystem files;
  TRUSS_ASSIGN(TlsFiles fresh, TlsFiles::read(files, options_));
  if (fresh == seen_) return {};
  TlsFiles next = fresh;
  next.keep_authorities(used_);
  TRUSS_ASSIGN(context_, TlsContext::make(next, options_));
  seen_ = std::move(fresh);
  used_ = std::move(next);
  return {};
}

RenewedContext renewed(const std::shared_ptr<const TlsContext>& loaded) {
  const auto& source = loaded->impl().source;
  RenewedContext result = source != nullptr ? source->current() : RenewedContext();
  if (result.context == nullptr) result.context = loaded;
  return result;
}

}  // namespace truss::net
