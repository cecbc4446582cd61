find_package(CLI11 REQUIRED)
truss_library(tool
  SOURCES
    src/bus_error.cc
    src/child_process.cc
    src/command.cc
    src/completion.cc
    src/console.cc
    src/documents.cc
    src/exit_code.cc
    src/file_kind.cc
    src/json_writer.cc
    src/lock_holder.cc
    src/man_page.cc
    src/member_files.cc
    src/names.cc
    src/nearest.cc
    src/next.cc
    src/output.cc
    src/parse.cc
    src/progress.cc
    src/report.cc
    src/standard_output.cc
    src/unfinished.cc
    src/unlocked_files.cc
    src/values.cc
    src/ignored_options.cc
    src/shared_names.cc
    src/table_layout.cc
  PUBLIC common datadir
  PRIVATE CLI11::CLI11 absl::strings)
target_compile_definitions(truss_tool PRIVATE TRUSS_VERSION="${PROJECT_VERSION}")
