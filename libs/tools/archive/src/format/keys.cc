#include "truss/archive/keys.h"

#include <sodium.h>

#include <algorithm>
#include <sstream>

#include "format/crypto.h"
#include "truss/common/saved_text.h"

namespace truss::archive {
namespace {

constexpr const char* kPublicLabel = "truss-archive-public-key-1";
constexpr const char* kSecretLabel = "truss-archive-secret-key-1";

/// With a checksum: an archive written to a mistyped key could never be read.
std::string key_text(ByteView label, ByteView half) {
  return to_hex(half) + to_hex(sha256({label, half}).substr(0, 4));
}

Result<> write_key_file(FileSystem& fs, const std::string& path, const std::string& label,
                        ByteView half, std::uint32_t mode) {
  TRUSS_ASSIGN(const auto file,
               fs.open(path, {.write = true, .create = true, .exclusive = true, .mode = mode}));
  TRUSS_TRY(file->pwrite(label + " " + key_text(label, half) + "\n", 0));
  TRUSS_TRY(file->sync());
  return fs.sync_dir(parent_path(path));
}

}  // namespace

std::string Key::id() const { return public_half.empty() ? "" : short_digest(*this, ""); }

Result<Key> make_key_files(FileSystem& fs, const std::string& path) {
  for (const std::string& name : {path, path + ".pub"}) {
    if (exists(fs, name))
      return fail(Code::kAlreadyExists,
                  name + " is there already, and archives may need it: name another file");
  }
  Key key = key_of_secret(random_bytes(kKeyBytes));
  TRUSS_TRY(write_key_file(fs, path, kSecretLabel, key.secret_half, 0600));
  TRUSS_TRY(write_key_file(fs, path + ".pub", kPublicLabel, key.public_half, 0644));
  return key;
}

Result<Key> read_key_file(FileSystem& fs, const std::string& path) {
  TRUSS_ASSIGN(std::string saved, read_file(fs, path, 1 << 16));
  std::istringstream words(decode_saved_text(std::move(saved)));
  std::string label, text;
  words >> label >> text;
  if (label != kPublicLabel && label != kSecretLabel) {
    return fail(Code::kInvalidArgument,
                path + " holds no key of an archive: make one by `snapctl keygen`");
  }
  std::string half(kKeyBytes, '\0');
  const int wrong =
      sodium_hex2bin(reinterpret_cast<unsigned char*>(half.data()), half.size(), text.data(),
                     std::min(text.size(), 2 * half.size()), nullptr, nullptr, nullptr);
  if (wrong != 0 || key_text(label, half) != text) {
    return fail(Code::kInvalidArgument, path + ": the key is cut off or mistyped: copy it again");
  }
  return label == kSecretLabel ? key_of_secret(half) : Key{.public_half = half};
}

}  // namespace truss::archive
