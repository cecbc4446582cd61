#include "store/s3_response.h"

#include <absl/strings/ascii.h>
#include <absl/time/time.h>

#include <algorithm>
#include <pugixml.hpp>

#include "truss/common/json_writer.h"
#include "truss/common/parse_number.h"

namespace truss::archive {
namespace {

bool is_one_of(const std::string& code, std::initializer_list<ByteView> codes) {
  return std::find(codes.begin(), codes.end(), code) != codes.end();
}

/// The region becomes part of a host name, so a server must not be able to put anything else there.
bool is_region_name(const std::string& name) {
  return name.size() <= 40 && std::all_of(name.begin(), name.end(), [](unsigned char c) {
           return absl::ascii_isalnum(c) || c == '-';
         });
}

/// Maps an S3 error to the codes of Store. kDeadlineExceeded marks every error that is worth a
/// retry, and kUnavailable an object in cold storage.
Code code_of_s3_error(const S3Error& error) {
  const long status = error.status;
  if (error.code == "NoSuchBucket") return Code::kInvalidArgument;
  if (error.code == "InvalidObjectState") return Code::kUnavailable;
  if (status == 507 || error.code.find("Quota") != std::string::npos ||
      is_one_of(error.code, {"XMinioStorageFull", "InsufficientStorage"}))
    return Code::kResourceExhausted;
  if (status == 501 || error.code == "NotImplemented") return Code::kUnimplemented;
  if (status == 412 || status == 304 || error.code == "PreconditionFailed")
    return Code::kAlreadyExists;
  if (is_one_of(error.code, {"SlowDown", "Throttling", "ThrottlingException", "TooManyRequests",
                             "RequestLimitExceeded", "KMS.ThrottlingException", "RequestTimeout",
                             "IncompleteBody", "BadDigest", "InternalError"}))
    return Code::kDeadlineExceeded;
  if (status == 401 || status == 403 ||
      is_one_of(error.code,
                {"AccessDenied", "ExpiredToken", "InvalidToken", "TokenRefreshRequired"}))
    return Code::kPermissionDenied;
  if (error.is_bare_not_found()) return Code::kDeadlineExceeded;
  if (status == 404 || is_one_of(error.code, {"NoSuchKey", "NoSuchUpload"})) return Code::kNotFound;
  if (status == 416) return Code::kOutOfRange;
  const bool transient = status / 100 == 2 || status == 307 || status == 408 || status == 409 ||
                         status == 429 || status >= 500;
  return transient ? Code::kDeadlineExceeded : Code::kInvalidArgument;
}

/// Consumes `prefix` and the number after it.
std::optional<std::uint64_t> take_number_after(ByteView& text, ByteView prefix) {
  if (!text.starts_with(prefix)) return std::nullopt;
  ByteView rest = text.substr(prefix.size());
  const auto number = take_number<std::uint64_t>(rest);
  if (number) text = rest;
  return number;
}

}  // namespace

Error S3Error::to_error() const {
  const Code kind = code_of_s3_error(*this);
  std::string text = "status " + std::to_string(status);
  if (!code.empty()) text += " " + code + (message.empty() ? "" : ": " + message);
  if (status == 301) text += " (set AWS_REGION or AWS_ENDPOINT_URL to the bucket's location)";
  if (kind == Code::kUnavailable)
    text += " (the object is in cold storage and must be retrieved before it can be read)";
  return {kind, text, code == "NoSuchBucket" ? kNoBucketErrno : 0};
}

std::optional<S3Error> s3_error_in(const HttpResponse& response) {
  const bool success = response.status / 100 == 2;
  const ByteView start = ByteView(response.body).substr(0, 4096);
  if (success) {
    // Object data is binary, and may contain anything.
    const std::size_t first = start.find_first_not_of(" \t\r\n");
    const bool object_data = response.status == 206 || response.body_offset > 0 ||
                             !response.header("content-range").empty();
    if (object_data || first == ByteView::npos || start[first] != '<') return std::nullopt;
  }
  pugi::xml_document document;
  document.load_buffer(response.body.data(), response.body.size());
  const pugi::xml_node node = document.child("Error");
  if (success && node.empty()) return std::nullopt;
  const auto text = [&](const char* name) {
    return printable(ByteView(node.child_value(name)).substr(0, 300));
  };
  S3Error error{response.status, text("Code"), text("Message"),
                response.header("x-amz-bucket-region")};
  if (error.region.empty()) error.region = text("Region");
  if (!is_region_name(error.region)) error.region.clear();
  absl::Time date;
  if (absl::ParseTime("%a, %d %b %E4Y %H:%M:%S GMT", response.header("date"), &date, nullptr) &&
      date > absl::UnixEpoch() && date != absl::InfiniteFuture())
    error.server_time = Time(Time::duration(absl::ToUnixMillis(date)));
  return error;
}

Error credential_error_in(const HttpResponse& response) {
  pugi::xml_document document;
  document.load_buffer(response.body.data(), response.body.size());
  const pugi::xml_node node = document.document_element().child("Error");
  const std::string code = node.child_value("Code");
  // The metadata services respond with plain text or JSON.
  std::string words = code.empty() ? response.body : code + ": " + node.child_value("Message");
  absl::StripAsciiWhitespace(&words);
  const long status = response.status;
  // STS also reports InvalidIdentityToken if it cannot fetch the identity provider's keys.
  const bool transient =
      status == 408 || status == 429 || (status >= 500 && status != 501) ||
      is_one_of(code, {"IDPCommunicationError", "InvalidIdentityToken", "Throttling",
                       "ThrottlingException", "RequestLimitExceeded"});
  return {transient ? Code::kDeadlineExceeded : Code::kUnauthenticated,
          "status " + std::to_string(status) + (words.empty() ? "" : " ") +
              printable(ByteView(words).substr(0, 300))};
}

std::string xml_field(ByteView document, const char* name) {
  pugi::xml_document parsed;
  if (!parsed.load_buffer(document.data(), document.size())) return "";
  return parsed.document_element().child_value(name);
}

std::string xml_root(ByteView document) {
  pugi::xml_document parsed;
  if (!parsed.load_buffer(document.data(), document.size())) return "";
  return parsed.document_element().name();
}

/// Extracts `range` from a response, which may hold that range, a part of it, or the whole object.
/// `more` says that the server sent less than requested although the object continues.
Result<ObjectPart> range_in(HttpResponse response, ByteRange range) {
  const std::string content_range = response.header("content-range");
  const std::uint64_t received = response.body.size();
  // `start` is the offset in the object at which the body begins.
  std::uint64_t start = response.status == 206 ? range.offset : response.body_offset;
  bool more = false;
  // An archive has no empty objects.
  bool valid = received > 0 || response.body_offset > 0;
  if (!content_range.empty()) {
    ByteView text = content_range;
    const auto first = take_number_after(text, "bytes "), last = take_number_after(text, "-"),
               total = take_number_after(text, "/");
    if (total && *total > 0 && range.offset >= *total) return ObjectPart{};
    valid = valid && first && last && *first <= range.offset && range.offset <= *last &&
            *last - *first + 1 == received;
    start = first.value_or(0);
    more = valid && total && *last + 1 < *total;
  }
  if (!valid || start > range.offset) {
    return fail(Code::kDeadlineExceeded,
                "status " + std::to_string(response.status) +
                    ", but the S3 response lacks the requested byte range");
  }
  response.body.erase(0, range.offset - start);
  if (response.body.size() > range.size) response.body.resize(range.size);
  more = more && response.body.size() < range.size;
  return ObjectPart{std::move(response.body), more};
}

std::optional<ListPage> list_page_in(ByteView document) {
  pugi::xml_document parsed;
  if (!parsed.load_buffer(document.data(), document.size())) return std::nullopt;
  const pugi::xml_node root = parsed.child("ListBucketResult");
  const bool truncated = root.child("IsTruncated").text().as_bool();
  ListPage page{{}, truncated ? root.child_value("NextContinuationToken") : ""};
  if (root.empty() || (truncated && page.next_token.empty())) return std::nullopt;
  for (const auto& entry : root.children("Contents"))
    page.names.emplace_back(entry.child_value("Key"));
  for (const auto& entry : root.children("CommonPrefixes"))
    page.names.emplace_back(entry.child_value("Prefix"));
  for (std::string& name : page.names) {
    if (name.ends_with('/')) name.pop_back();
  }
  return page;
}

}  // namespace truss::archive
