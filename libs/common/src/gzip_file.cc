#include <isa-l/igzip_lib.h>

#include <memory>

#include "log_rotation.h"
#include "truss/common/own_files.h"

namespace truss {
namespace {

constexpr std::size_t kChunkBytes = std::size_t{1} << 20;

/// Compresses data into a file in the gzip format.
class GzipWriter {
 public:
  explicit GzipWriter(File& to) : to_(to) {
    isal_deflate_init(stream_.get());
    stream_->gzip_flag = IGZIP_GZIP;
    stream_->level = 1;
    stream_->level_buf = level_.get();
    stream_->level_buf_size = ISAL_DEF_LVL1_DEFAULT;
  }
  Result<> add(std::span<char> bytes, bool last) {
    stream_->next_in = reinterpret_cast<std::uint8_t*>(bytes.data());
    stream_->avail_in = static_cast<std::uint32_t>(bytes.size());
    stream_->end_of_stream = last ? 1 : 0;
    do {
      stream_->next_out = out_.get();
      stream_->avail_out = kChunkBytes;
      if (isal_deflate(stream_.get()) != COMP_OK) return fail(Code::kInternal, "gzip failed");
      const std::size_t size = kChunkBytes - stream_->avail_out;
      TRUSS_TRY(to_.pwrite({reinterpret_cast<const char*>(out_.get()), size}, written_));
      written_ += size;
    } while (stream_->avail_out == 0);
    return {};
  }

 private:
  File& to_;
  std::uint64_t written_ = 0;
  std::unique_ptr<isal_zstream> stream_ = std::make_unique<isal_zstream>();
  std::unique_ptr<std::uint8_t[]> level_ = std::make_unique<std::uint8_t[]>(ISAL_DEF_LVL1_DEFAULT);
  std::unique_ptr<std::uint8_t[]> out_ = std::make_unique<std::uint8_t[]>(kChunkBytes);
};

}  // namespace

Result<> gzip_file(FileSystem& files, const std::string& from, const std::string& to) {
  TRUSS_ASSIGN(const FileInfo info, files.stat(from));
  TRUSS_ASSIGN(const auto in, files.open(from, {}));
  TRUSS_ASSIGN(const auto out, create_anew(files, to, {.mode = info.mode & 0777}));
  GzipWriter writer(*out);
  std::string chunk(kChunkBytes, '\0');
  std::uint64_t at = 0;
  while (true) {
    TRUSS_ASSIGN(const std::size_t size, in->pread(chunk, at));
    const bool last = size < kChunkBytes;
    TRUSS_TRY(writer.add(std::span(chunk).first(size), last));
    if (last) return out->sync_data();
    at += size;
  }
}

}  // namespace truss
