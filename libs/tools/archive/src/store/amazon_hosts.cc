#include "store/amazon_hosts.h"

namespace truss::archive {
namespace {

struct AmazonPartition {
  const char* region_prefix;
  const char* domain;
  const char* dual_stack_domain;  ///< S3 does not use it.
};

AmazonPartition amazon_partition(const std::string& region) {
  constexpr AmazonPartition kPartitions[] = {
      {"cn-", "amazonaws.com.cn", "api.amazonwebservices.com.cn"},
      {"eusc-", "amazonaws.eu", "api.amazonwebservices.eu"},
      {"eu-isoe-", "cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"},
      {"us-iso-", "c2s.ic.gov", "api.aws.ic.gov"},
      {"us-isob-", "sc2s.sgov.gov", "api.aws.scloud"},
      {"us-isof-", "csp.hci.ic.gov", "api.aws.hci.ic.gov"}};
  for (const AmazonPartition& partition : kPartitions)
    if (region.starts_with(partition.region_prefix)) return partition;
  return {"", "amazonaws.com", "api.aws"};
}

}  // namespace

std::string AmazonHosts::s3(const std::string& region) const {
  const std::string service = accelerate ? "s3-accelerate." : fips ? "s3-fips." : "s3.";
  return service + (dual_stack ? "dualstack." : "") + (accelerate ? "" : region + ".") +
         amazon_partition(region).domain;
}

std::string AmazonHosts::sts(const std::string& region) const {
  const AmazonPartition partition = amazon_partition(region);
  // In GovCloud, the ordinary host is the FIPS endpoint.
  const bool separate = fips && (dual_stack || !region.starts_with("us-gov-"));
  return (separate ? "sts-fips." : "sts.") + region + "." +
         (dual_stack ? partition.dual_stack_domain : partition.domain);
}

}  // namespace truss::archive
