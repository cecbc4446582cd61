#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/archive/s3.h"
#include "truss/archive/times.h"

// Parsers for the responses of S3 servers. They do no I/O.
namespace truss::archive {

/// An error response. All texts are printable and of bounded length.
struct S3Error {
  long status = 0;
  std::string code{};  ///< Such as `NoSuchKey`. Empty if the body is not an S3 error document.
  std::string message{};
  std::string region{};               ///< The bucket's region, if the server reports a valid one.
  std::optional<Time> server_time{};  ///< From the Date header.

  /// Maps the response to an Error. kDeadlineExceeded means that a retry may succeed.
  Error to_error() const;
  /// Returns whether this is a 404 that does not come from S3, but from a gateway in front of it.
  bool is_bare_not_found() const { return status == 404 && code.empty(); }
  /// Returns whether only a listing can tell if the object exists. Ceph denies access to a missing
  /// object if the permission to list is limited to a prefix.
  bool may_mean_absent() const {
    return is_bare_not_found() || (status == 403 && code == "AccessDenied");
  }
};
/// Returns the error in a response, or nullopt on success. Servers also send errors with status
/// 200.
std::optional<S3Error> s3_error_in(const HttpResponse& response);

/// Returns the error in the response of STS or of a metadata service, with the service's own words.
/// Its code is kDeadlineExceeded if a retry may succeed, and otherwise kUnauthenticated.
Error credential_error_in(const HttpResponse& response);

/// Returns the text of a child of the document's root element, or "" if there is no such child.
std::string xml_field(ByteView document, const char* name);
/// Returns the name of the document's root element, or "" if the document is malformed.
std::string xml_root(ByteView document);

struct ObjectPart {
  std::string bytes;
  bool more = false;  ///< The server sent fewer bytes than requested although the object has more.
};
/// Extracts `range` from a successful response. Servers send the range with status 206 or 200, or
/// send the whole object. *Errors:* kDeadlineExceeded if the response is empty or has other bytes.
Result<ObjectPart> range_in(HttpResponse response, ByteRange range);

struct ListPage {
  std::vector<std::string> names;  ///< Keys and common prefixes, without a trailing slash.
  std::string next_token;          ///< Empty on the last page.
};
/// Parses a ListObjectsV2 response. Returns nullopt if it is malformed or incomplete.
std::optional<ListPage> list_page_in(ByteView document);

}  // namespace truss::archive
