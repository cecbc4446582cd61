truss_library(peertool
  SOURCES
    src/channels.cc
    src/channels_text.cc
    src/codec_limits.cc
    src/compare.cc
    src/discard_files.cc
    src/doctor.cc
    src/doctor_probes.cc
    src/doctor_text.cc
    src/drive.cc
    src/heartbeat.cc
    src/heartbeat_wait.cc
    src/link_rig.cc
    src/machine.cc
    src/member_rig.cc
    src/member_watch.cc
    src/metrics_text.cc
    src/mix.cc
    src/plot.cc
    src/profile.cc
    src/raft_leader.cc
    src/render.cc
    src/report.cc
    src/saturation.cc
    src/self_rig.cc
    src/shared_connection.cc
    src/target.cc
    src/transfer_limits.cc
    src/wait_meter.cc
    src/path_probe.cc
    src/path_verdict.cc
    src/remote/control.cc
    src/remote/direction_run.cc
    src/remote/link_end.cc
    src/remote/link_load.cc
    src/remote/link_text.cc
    src/remote/listener.cc
    src/remote/remote.cc
    src/remote/remote_target.cc
    src/tcp_meter.cc
  PUBLIC common measure net peer tool
  PRIVATE json raft snap wal truss_asio truss_cereal truss_rapidjson absl::flat_hash_map)
# Cereal's RapidJSON throws where the plain one, which other libraries read texts with, ends the process. Two names keep the
# linker from taking one for the other.
target_compile_definitions(truss_peertool PRIVATE RAPIDJSON_NAMESPACE=truss_cereal_json)
# The kernel's tcp_info is newer than the C library's, and their headers conflict.
set_source_files_properties(src/tcp_meter.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
