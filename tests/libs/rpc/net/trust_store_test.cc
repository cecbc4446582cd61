#include <doctest/doctest.h>

#include <atomic>
#include <thread>
#include <vector>

#include "tls/certificate.h"
#include "tls_support.h"

namespace truss::net {
namespace {

/// Returns a certificate with a subject key identifier.
Certificate make_authority() {
  const testing::Identity identity("");
  const OpensslPtr<X509_EXTENSION, X509_EXTENSION_free> extension(
      X509V3_EXT_conf_nid(nullptr, nullptr, NID_subject_key_identifier, "6b:65:79"));
  X509_add_ext(identity.certificate(), extension.get(), -1);
  X509_sign(identity.certificate(), identity.key(), EVP_sha256());
  return Certificate(X509_dup(identity.certificate()));
}

/// What one handshake holds while it checks a chain.
class Handshake {
 public:
  explicit Handshake(X509_STORE& store) {
    X509_STORE_CTX_init(context_.get(), &store, nullptr, nullptr);
  }

  /// Whether the store has one certificate for `subject`, and that certificate has the key `id`.
  bool finds(const X509_NAME* subject, const ASN1_OCTET_STRING* id) {
    const std::vector<Certificate> found = stored_certificates(*context_, subject);
    return found.size() == 1 &&
           ASN1_OCTET_STRING_cmp(X509_get0_subject_key_id(found.front().get()), id) == 0;
  }

 private:
  OpensslPtr<X509_STORE_CTX, X509_STORE_CTX_free> context_{X509_STORE_CTX_new()};
};

}  // namespace

TEST_CASE("two handshake threads can be the first users of a trusted certificate") {
  const Certificate authority = make_authority();
  const X509_NAME* const subject = X509_get_subject_name(authority.get());
  const ASN1_OCTET_STRING* const id = X509_get0_subject_key_id(authority.get());
  const Certificate unused_copy(X509_dup(authority.get()));
  const OpensslPtr<X509_STORE, X509_STORE_free> store(X509_STORE_new());
  REQUIRE(X509_STORE_add_cert(store.get(), unused_copy.get()) == 1);
  Handshake first(*store);
  Handshake second(*store);

  // The flags are relaxed, so that they order the threads without synchronizing them for TSan.
  std::atomic<bool> first_is_done = false;
  std::atomic<bool> second_is_done = false;
  bool first_found = false;
  std::thread thread([&] {
    first_found = first.finds(subject, id);
    first_is_done.store(true, std::memory_order_relaxed);
    while (!second_is_done.load(std::memory_order_relaxed)) std::this_thread::yield();
  });
  while (!first_is_done.load(std::memory_order_relaxed)) std::this_thread::yield();
  const bool second_found = second.finds(subject, id);
  second_is_done.store(true, std::memory_order_relaxed);
  thread.join();
  CHECK(first_found);
  CHECK(second_found);
}

}  // namespace truss::net
