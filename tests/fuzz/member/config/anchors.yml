x-tls: &tls {cert-file: 's.pem', key-file: "s.key", trusted-ca-file: ca.pem, client-cert-auth: yes}
x-times: &times
  heartbeat-interval: 0x64
  grpc-keepalive-timeout: 2e+10
<<: [*times, {name: !!str 1}]
compat: 3.6
data_dir: ~
quota-backend-bytes: 8GB # A size can have a unit.
log-outputs:
  - stderr
listen-client-urls: >-
  https://127.0.0.1:2379,
  http://127.0.0.1:2381
client-transport-security:
  <<: *tls
  allowed-cn: ["Example, Ltd", app]
peer-transport-security: *tls
discovery-config: {client: {endpoints: [a], secure: {server-name: n}}}
