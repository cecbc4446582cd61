#include "certificate_expiry.h"

#include <doctest/doctest.h>

#include "truss/common/testing/memory_logger.h"
#include "truss/net/self_signed.h"

namespace {

using namespace std::chrono_literals;
using std::chrono::days;
using truss::net::ExpiryStage;
using truss::net::LoadedCertificate;

constexpr truss::net::CertificateTime kIssued{days(20'000)};

struct ExpiryClock final : truss::Clock {
  truss::MonoTime now() const override { return truss::MonoTime(elapsed); }
  truss::WallTime wall() const override { return kIssued + elapsed; }
  std::chrono::seconds elapsed{};
};

LoadedCertificate valid_for(std::chrono::seconds lifetime, const std::string& serial = "01") {
  return {"peer", "peer.pem", "CN=m1", serial, kIssued, kIssued + lifetime};
}

struct ExpiryLab {
  /// Checks once a minute, as the member does, and returns the number of new log lines.
  std::size_t lines_in(std::chrono::seconds time) {
    const std::size_t before = logger.lines().size();
    for (const auto end = clock.elapsed + time; clock.elapsed < end;) {
      clock.elapsed += 1min;
      expiry.warn();
    }
    return logger.lines().size() - before;
  }

  ExpiryClock clock;
  truss::testing::MemoryLogger logger;
  truss::member::CertificateExpiry expiry{clock, logger};
};

}  // namespace

TEST_CASE("certificate expiry: the limits are days, or fractions of a short lifetime") {
  struct Limits {
    std::chrono::seconds lifetime, soon, imminent;
  };
  for (const Limits& limits : {Limits{days(3650), days(30), days(7)}, Limits{1h, 12min, 3min},
                               Limits{days(90), days(18), 108h}}) {
    const auto with_left = [&](std::chrono::seconds left) {
      return valid_for(limits.lifetime).stage(kIssued + limits.lifetime - left);
    };
    CHECK(with_left(limits.soon) == ExpiryStage::kDistant);
    CHECK(with_left(limits.soon - 1s) == ExpiryStage::kSoon);
    CHECK(with_left(limits.imminent) == ExpiryStage::kSoon);
    CHECK(with_left(limits.imminent - 1s) == ExpiryStage::kImminent);
    CHECK(with_left(0s) == ExpiryStage::kExpired);
  }
}

TEST_CASE("certificate expiry: the year 9999 does not overflow") {
  LoadedCertificate forever = valid_for(0s);
  forever.not_after = truss::net::CertificateTime(253'402'300'799s);
  CHECK(forever.stage(kIssued) == ExpiryStage::kDistant);
  CHECK(forever.expiry_text() == "9999-12-31T23:59:59Z");
}

TEST_CASE("certificate expiry: a file lists each certificate once, the first to expire first") {
  const std::string late = truss::net::self_signed({"a"}, 2).certificate;
  const std::string early = truss::net::self_signed({"a"}, 1).certificate;
  const auto listed = truss::net::list_certificates("peer_ca", "ca.pem", late + early + late);
  REQUIRE(listed.size() == 2);
  CHECK(listed[0].subject == "O=etcd");
  CHECK(std::chrono::round<days>(listed[0].not_after - listed[0].not_before) == days(365));
  CHECK(std::chrono::round<days>(listed[1].not_after - listed[1].not_before) == days(730));
  CHECK(truss::net::list_certificates("peer_ca", "ca.pem", "not PEM").empty());
}

TEST_CASE("certificate expiry: warnings repeat daily, and hourly in the last week") {
  ExpiryLab lab;
  lab.expiry.replace("peer", {valid_for(days(365))});
  lab.clock.elapsed = days(334);
  CHECK(lab.lines_in(days(1)) == 0);
  CHECK(lab.lines_in(days(23)) == 23);
  CHECK(lab.lines_in(days(7) - 1min) == 7 * 24);
  CHECK_FALSE(lab.logger.contains("has expired"));
  CHECK(lab.lines_in(1min) == 1);
  CHECK(lab.logger.contains("error: a certificate has expired"));
  CHECK(lab.lines_in(days(1)) == 24);
  lab.expiry.replace("peer", {valid_for(days(730), "02")});
  CHECK(lab.lines_in(days(2)) == 0);
}

TEST_CASE("certificate expiry: a short-lived certificate is reported once in each stage") {
  ExpiryLab lab;
  lab.expiry.replace("peer", {valid_for(1h)});
  CHECK(lab.lines_in(48min) == 0);
  CHECK(lab.lines_in(20min) == 3);
}

TEST_CASE("certificate expiry: a file gets one line, whatever its size, uses and reloads") {
  ExpiryLab lab;
  lab.clock.elapsed = days(2);
  std::vector<LoadedCertificate> bundle;
  for (int i = 0; i < 100; ++i) bundle.push_back(valid_for(days(1), std::to_string(i)));
  for (const char* use : {"peer_ca", "client_ca", "peer_ca"}) lab.expiry.replace(use, bundle);
  CHECK(lab.logger.lines().size() == 1);
  CHECK(lab.logger.contains("other-certificates=99"));
  CHECK(lab.expiry.certificates().size() == 200);
}
