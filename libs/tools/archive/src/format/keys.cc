#include "truss/archive/keys.h"

#include <sodium.h>

#include <algorithm>
#include <sstream>

#include "format/crypto.h"
#include "truss/common/text_file.h"

namespace truss::archive {
namespace {

constexpr const char* kPublicLabel = "truss-archive-public-key-1";
constexpr const char* kSecretLabel = "truss-archive-secret-key-1";

/// Appends a checksum, because an archive that was encrypted to a mistyped key could never be read.
std::string key_text(ByteView label, ByteView bytes) {
  return to_hex(bytes) + to_hex(sha256({label, bytes}).substr(0, 4));
}

Result<> write_key_file(FileSystem& fs, const std::string& path, const std::string& label,
                        ByteView bytes, std::uint32_t mode) {
  TRUSS_ASSIGN(const auto file,
               fs.open(path, {.write = true, .create = true, .exclusive = true, .mode = mode}));
  TRUSS_TRY(file->pwrite(label + " " + key_text(label, bytes) + "\n", 0));
  TRUSS_TRY(file->sync());
  return fs.sync_dir(parent_path(path));
}

}  // namespace

std::string Key::id() const { return public_key.empty() ? "" : short_digest(*this, ""); }

Result<Key> make_key_files(FileSystem& fs, const std::string& path) {
  for (const std::string& name : {path, path + ".pub"}) {
    if (exists(fs, name))
      return fail(Code::kAlreadyExists,
                  name +
                      " already exists; refusing to overwrite a key file, because existing backups "
                      "may be encrypted with that key; choose another file name");
  }
  Key key = key_pair_of(random_bytes(kKeyBytes));
  TRUSS_TRY(write_key_file(fs, path, kSecretLabel, key.private_key, 0600));
  TRUSS_TRY(write_key_file(fs, path + ".pub", kPublicLabel, key.public_key, 0644));
  return key;
}

Result<Key> read_key_file(FileSystem& fs, const std::string& path) {
  TRUSS_ASSIGN(const std::string saved, read_text_file(fs, path, 1 << 16));
  std::istringstream words(saved);
  std::string label, text;
  words >> label >> text;
  if (label != kPublicLabel && label != kSecretLabel) {
    return fail(Code::kInvalidArgument,
                path + " is not an archive key file; create one with `snapctl keygen`");
  }
  std::string bytes(kKeyBytes, '\0');
  const int wrong =
      sodium_hex2bin(reinterpret_cast<unsigned char*>(bytes.data()), bytes.size(), text.data(),
                     std::min(text.size(), 2 * bytes.size()), nullptr, nullptr, nullptr);
  if (wrong != 0 || key_text(label, bytes) != text) {
    return fail(Code::kInvalidArgument,
                path + ": the key is truncated or mistyped; copy the file again");
  }
  return label == kSecretLabel ? key_pair_of(bytes) : Key{.public_key = bytes};
}

}  // namespace truss::archive
