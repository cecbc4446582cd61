truss_library(tool
  SOURCES
    src/arguments.cc
    src/bus_error.cc
    src/child_process.cc
    src/command.cc
    src/console.cc
    src/documents.cc
    src/exit_code.cc
    src/file_kind.cc
    src/lock_holder.cc
    src/member_files.cc
    src/names.cc
    src/next.cc
    src/output.cc
    src/parse.cc
    src/program_names.cc
    src/progress.cc
    src/report.cc
    src/standard_streams.cc
    src/unfinished.cc
    src/unlocked_files.cc
    src/values.cc
    src/given.cc
    src/shared_names.cc
    src/table_layout.cc
    src/checked_output.cc
    src/lockless_readers.cc
    src/piped_input.cc
    src/systemd.cc
    src/prose.cc
  PUBLIC common datadir
  PRIVATE CLI11::CLI11 absl::strings)

# The generator of the man pages and completions in docs/. Only the tests that compare and rewrite them link it.
add_library(truss_tool_documents STATIC EXCLUDE_FROM_ALL generator/completion.cc generator/man_page.cc)
target_include_directories(truss_tool_documents PRIVATE src)
target_link_libraries(truss_tool_documents PUBLIC truss_tool PRIVATE truss_flags)
