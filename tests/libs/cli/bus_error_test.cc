#include "truss/tool/bus_error.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "truss/common/file_system.h"
#include "truss/test_support/temp_dir.h"
#include "truss/tool/exit_code.h"

TEST_CASE("a read error under a memory mapping names the file") {
  const truss::test_support::TempDir dir;
  const std::string path = dir / "truncated.db";
  const std::string output = dir / "stderr";
  truss::PosixFileSystem files;
  const auto file = files.open(path, {.write = true, .create = true}).value();
  const auto mapping = file->map(4096, {}).value();
  const pid_t child = ::fork();
  if (child == 0) {
    ::dup2(::open(output.c_str(), O_WRONLY | O_CREAT, 0600), STDERR_FILENO);
    truss::tool::end_on_bus_error("tool");
    ::_exit(*static_cast<const volatile char*>(mapping->data()));
  }
  int status = 0;
  ::waitpid(child, &status, 0);
  CHECK(WEXITSTATUS(status) == truss::tool::kIo);
  CHECK(truss::read_file(files, output).value().find("/truncated.db: the disk reported") !=
        std::string::npos);
}
