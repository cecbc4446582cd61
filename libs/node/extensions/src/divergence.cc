#include "truss/extensions/divergence.h"

#include "truss/common/message.h"

namespace truss::extensions {
namespace {

constexpr auto kDataReportLayout = [](auto& report, auto& field) {
  field(1, report.member);
  field(2, report.serial);
  field(3, report.is_isolated);
  field(4, report.applied);
  field(5, report.revision);
};

constexpr auto kDataVerdictLayout = [](auto& verdict, auto& field) {
  field(1, verdict.leader);
  field(2, verdict.serial);
  field(3, verdict.differs);
  field(4, verdict.revision);
};

}  // namespace

std::string DataReport::encode() const { return encode_proto(*this, kDataReportLayout); }

std::optional<DataReport> DataReport::decode(ByteView bytes) {
  return decode_proto<DataReport>(bytes, kDataReportLayout);
}

std::string DataVerdict::encode() const { return encode_proto(*this, kDataVerdictLayout); }

std::optional<DataVerdict> DataVerdict::decode(ByteView bytes) {
  return decode_proto<DataVerdict>(bytes, kDataVerdictLayout);
}

}  // namespace truss::extensions
