#include <algorithm>
#include <pugixml.hpp>
#include <sstream>

#include "store/s3_bucket.h"

namespace truss::archive {
namespace {

/// S3 takes 10 000 parts of at least 5 MiB: objects of up to 48 GiB.
constexpr std::size_t kS3PartBytes = 5 << 20;

/// A small object goes in one request, a large one in parts.
class S3Upload final : public Upload {
 public:
  S3Upload(S3Bucket& bucket, std::string key) : bucket_(bucket), key_(std::move(key)) {}
  S3Upload(const S3Upload&) = delete;
  S3Upload& operator=(const S3Upload&) = delete;
  ~S3Upload() override {
    if (!upload_query_.empty()) (void)bucket_.send(key_, upload_query_, {.method = "DELETE"});
  }

  Result<> append(ByteView bytes) override {
    if (!part_.empty()) part_.reserve(kS3PartBytes);  // growing by doubling would overshoot
    while (!bytes.empty()) {
      if (part_.size() == kS3PartBytes) TRUSS_TRY(send_part());
      const ByteView fits = bytes.substr(0, kS3PartBytes - part_.size());
      part_ += fits;
      bytes.remove_prefix(fits.size());
    }
    return {};
  }

  Result<> commit() override {
    if (!etags_.empty()) return join_parts();
    TRUSS_TRY(bucket_.send_if_absent(key_, "", {.method = "PUT", .body = part_}));
    return {};
  }

 private:
  Result<> begin_parts() {
    TRUSS_ASSIGN(const HttpAnswer answer, bucket_.send(key_, "uploads=", {.method = "POST"}));
    pugi::xml_document document;
    document.load_buffer(answer.body.data(), answer.body.size());
    const std::string id = document.document_element().child_value("UploadId");
    if (id.empty()) return fail(Code::kInternal, key_ + ": the server named no UploadId");
    upload_query_ = "uploadId=" + uri_encoded(id);
    return {};
  }
  Result<> send_part() {
    if (upload_query_.empty()) TRUSS_TRY(begin_parts());
    const std::string query =
        "partNumber=" + std::to_string(etags_.size() + 1) + "&" + upload_query_;
    TRUSS_ASSIGN(const HttpAnswer answer,
                 bucket_.send(key_, query, {.method = "PUT", .body = part_}));
    etags_.push_back(answer.etag);
    part_.clear();
    return {};
  }
  Result<> join_parts() {
    TRUSS_TRY(send_part());
    const std::string parts = list_of_parts();
    TRUSS_TRY(bucket_.send_if_absent(
        key_, upload_query_,
        {.method = "POST", .body = parts, .patience = std::chrono::minutes(5)}));
    upload_query_.clear();
    return {};
  }
  std::string list_of_parts() const {
    pugi::xml_document document;
    pugi::xml_node all = document.append_child("CompleteMultipartUpload");
    for (std::size_t i = 0; i < etags_.size(); ++i) {
      pugi::xml_node part = all.append_child("Part");
      part.append_child("PartNumber").text() = i + 1;
      part.append_child("ETag").text() = etags_[i].c_str();
    }
    std::ostringstream text;
    document.save(text, "", pugi::format_raw);
    return text.str();
  }

  S3Bucket& bucket_;
  const std::string key_;
  std::string part_;
  std::string upload_query_;  ///< while the server keeps parts for us
  std::vector<std::string> etags_;
};

class S3Store final : public Store {
 public:
  S3Store(std::string address, std::unique_ptr<S3Bucket> bucket, std::string prefix)
      : address_(std::move(address)), bucket_(std::move(bucket)), prefix_(std::move(prefix)) {}

  const std::string& address() const override { return address_; }
  bool remote() const override { return true; }

  Result<> list(const std::string& folder, const NameSink& sink) override {
    const std::string prefix = folder.empty() ? prefix_ : prefix_ + folder + "/";
    std::string token;
    do {
      TRUSS_ASSIGN(token, list_page(prefix, token, sink));
    } while (!token.empty());
    return {};
  }

  Result<std::string> read(const std::string& name, std::uint64_t offset,
                           std::uint64_t size) override {
    HttpRequest request;
    request.headers = {"Range: bytes=" + std::to_string(offset) + "-" +
                       std::to_string(offset + size - 1)};
    request.max_answer_bytes += size;
    auto answer = bucket_->send(prefix_ + name, "", std::move(request));
    if (!answer && answer.error().code == Code::kOutOfRange) return std::string();
    if (!answer) return Unexpected(answer.error());
    if (answer->status == 206) return std::move(answer->body);
    return answer->body.substr(std::min<std::uint64_t>(offset, answer->body.size()),
                               size);  // it sent all
  }

  Result<std::unique_ptr<Upload>> create(const std::string& name) override {
    return std::make_unique<S3Upload>(*bucket_, prefix_ + name);
  }

  Result<> remove(const std::string& name) override {
    const auto answer = bucket_->send(prefix_ + name, "", {.method = "DELETE"});
    if (answer || answer.error().code == Code::kNotFound) return {};
    return Unexpected(answer.error());
  }

 private:
  /// Returns: the token of the next page, "" after the last.
  Result<std::string> list_page(const std::string& prefix, const std::string& token,
                                const NameSink& sink) {
    const std::string query =
        (token.empty() ? "" : "continuation-token=" + uri_encoded(token) + "&") +
        "delimiter=%2F&list-type=2&prefix=" + uri_encoded(prefix);
    TRUSS_ASSIGN(const HttpAnswer answer, bucket_->send("", query, {}));
    pugi::xml_document document;
    const bool parsed = document.load_buffer(answer.body.data(), answer.body.size());
    const pugi::xml_node page = document.child("ListBucketResult");
    const bool more = page.child("IsTruncated").text().as_bool();
    std::string next = more ? page.child_value("NextContinuationToken") : "";
    if (!parsed || page.empty() || (more && (next.empty() || next == token))) {
      return fail(Code::kInternal,
                  address_ + ": the answer is no listing of S3; is AWS_ENDPOINT_URL right?");
    }
    const auto show = [&](std::string key) {
      if (key.ends_with('/')) key.pop_back();
      if (key.starts_with(prefix)) sink(key.substr(prefix.size()));
    };
    for (const auto& entry : page.children("Contents")) show(entry.child_value("Key"));
    for (const auto& entry : page.children("CommonPrefixes")) show(entry.child_value("Prefix"));
    return next;
  }

  const std::string address_;
  const std::unique_ptr<S3Bucket> bucket_;
  const std::string prefix_;  ///< empty, or with a slash at its end
};

}  // namespace

Result<std::unique_ptr<Store>> s3_store(const Host& host, std::unique_ptr<Http> http,
                                        const std::string& address) {
  constexpr ByteView kScheme = "s3://";
  std::string path = address.starts_with(kScheme) ? address.substr(kScheme.size()) : "";
  if (!path.ends_with('/')) path += '/';
  const std::string bucket = path.substr(0, path.find('/'));
  if (bucket.empty() || bucket != uri_encoded(bucket)) {
    return fail(Code::kInvalidArgument, address +
                                            ": want a folder or s3://BUCKET/PREFIX; "
                                            "AWS_ENDPOINT_URL names a server other than Amazon's");
  }
  TRUSS_ASSIGN(const AwsSettings settings, AwsSettings::read(host));
  const std::string server = settings.endpoint("S3");
  if (server.empty() && !settings.of_profile("services").empty()) {
    return fail(Code::kInvalidArgument,
                "a profile's services aren't read: name the server in AWS_ENDPOINT_URL");
  }
  if (!server.empty() && !server.starts_with("http://") && !server.starts_with("https://")) {
    return fail(Code::kInvalidArgument,
                "S3 end point " + server + ": want https://HOST or http://HOST");
  }
  return std::make_unique<S3Store>(
      address, std::make_unique<S3Bucket>(host, std::move(http), settings, bucket),
      path.substr(bucket.size() + 1));
}

}  // namespace truss::archive
