#include "truss/rejoin/membership_client.h"

#include <algorithm>
#include <utility>

#include "truss/client/endpoint.h"
#include "truss/common/own_files.h"
#include "truss/common/text_file.h"

namespace truss::rejoin {
namespace {

constexpr std::uint64_t kMaxPasswordBytes = 4096;

Result<std::string> read_password(FileSystem& files, const std::string& path) {
  const auto text = read_text_file(files, path, kMaxPasswordBytes);
  if (!text) return fail(Code::kInvalidArgument, "--rejoin-password-file: " + text.error().message);
  return text->substr(0, text->find('\n'));
}

class GrpcMembershipClient final : public MembershipClient {
 public:
  explicit GrpcMembershipClient(std::unique_ptr<client::Client> client)
      : client_(std::move(client)) {}

  Result<std::vector<client::Member>> members() override { return client_->members(); }
  Result<> add(const std::vector<std::string>& peer_urls, bool learner) override {
    return client_->add_member(peer_urls, learner).transform([](std::uint64_t) {});
  }
  Result<> remove(std::uint64_t id) override { return client_->remove_member(id); }
  Result<> promote(std::uint64_t id) override { return client_->promote_member(id); }

 private:
  const std::unique_ptr<client::Client> client_;
};

}  // namespace

Result<std::unique_ptr<client::Client>> connect_to_cluster(FileSystem& files, Clock& clock,
                                                           const Credentials& credentials,
                                                           const std::vector<std::string>& urls,
                                                           cluster::ClusterId cluster) {
  client::ClientOptions options;
  const auto is_secure = [](const auto& url) { return client::scheme_wants_tls(url) == true; };
  if (std::ranges::any_of(urls, is_secure)) {
    TRUSS_ASSIGN(options.channel.tls, net::TlsContext::load(files, credentials.tls));
  }
  // On this machine, an advertised URL such as http://localhost:2379 may reach another cluster.
  TRUSS_ASSIGN(auto client, client::Client::connect(clock, urls, options, cluster.value()));
  if (!credentials.user.empty()) {
    TRUSS_ASSIGN(const std::string password, read_password(files, credentials.password_file));
    TRUSS_TRY(client.authenticate(credentials.user, password));
  }
  return std::make_unique<client::Client>(std::move(client));
}

Result<> download_snapshot(client::Client& member, FileSystem& files, const std::string& path) {
  TRUSS_ASSIGN(const auto file, create_anew(files, path));
  std::uint64_t size = 0;
  TRUSS_TRY(member.snapshot([&](const client::Client::SnapshotPiece& piece) {
    return file->pwrite(piece.bytes, std::exchange(size, size + piece.bytes.size()));
  }));
  return {};
}

MembershipConnector grpc_connector(FileSystem& files, Clock& clock, Credentials credentials) {
  return [&files, &clock, credentials = std::move(credentials)](
             const std::vector<std::string>& urls,
             cluster::ClusterId cluster) -> Result<std::unique_ptr<MembershipClient>> {
    TRUSS_ASSIGN(auto client, connect_to_cluster(files, clock, credentials, urls, cluster));
    return std::make_unique<GrpcMembershipClient>(std::move(client));
  };
}

}  // namespace truss::rejoin
