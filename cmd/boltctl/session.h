#pragma once

#include <functional>
#include <ostream>

#include "commands.h"
#include "truss/bolttool/census.h"
#include "truss/bolttool/image.h"
#include "truss/bolttool/typed_names.h"
#include "truss/tool/console.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/progress.h"
#include "truss/tool/report.h"
#include "truss/tool/session.h"
#include "truss/tool/unlocked_files.h"
#include "truss/tool/values.h"
#include "truss/waltool/advice.h"

namespace truss::boltctl {

using namespace bolttool;  // the library that implements the commands

/// State that all boltctl commands share.
struct Session : tool::Session {
  explicit Session(const Environment& with)
      : tool::Session{with.files, with.clock}, environment(with) {}

  Environment environment;
  tool::PrivateFiles temporaries{files};  ///< holds results until they are renamed into place
};

// Each function registers one command, or a group of related commands, under `root`.
void add_check(tool::Command& root, Session& session);
void add_info(tool::Command& root, Session& session);
void add_stats(tool::Command& root, Session& session);
void add_pairs(tool::Command& root, Session& session);
void add_pages(tool::Command& root, Session& session);
void add_page(tool::Command& root, Session& session);
void add_page_item(tool::Command& root, Session& session);
void add_scan(tool::Command& root, Session& session);
void add_compact(tool::Command& root, Session& session);
void add_top(tool::Command& root, Session& session);
void add_freelist(tool::Command& root, Session& session);
void add_surgery(tool::Command& root, Session& session);
void add_salvage(tool::Command& root, Session& session);
void add_bench(tool::Command& root, Session& session);
void add_plot(tool::Command& root, Session& session);

/// Adds the option `--state 0|1`, which selects a meta page, to a read-only command.
void add_state_option(tool::Command& command, std::int64_t* slot);

/// Prints the error and a suggested next command to stderr, and returns the exit code.
/// \param path  the file or data directory that the user named
/// \param if_corrupt  the finding to give advice for if the input is corrupt
int failed(Session& session, tool::Console& console, Error error, const std::string& path,
           const std::string& wal_dir = "",
           waltool::Finding if_corrupt = waltool::Finding::kCorruptFile);

/// Returns the error for a file that another process modified during every attempt to read it.
Error moved_on(const std::string& path);

/// Returns a warning if a meta page is corrupt, because the state being read may then not
/// be the last committed one. Returns an empty string otherwise.
std::string doubt_about_state(const Image& image);

/// Fails with kCorruption if doubt_about_state() has a warning, because a copy would hide the loss.
Result<> check_last_commit(const Image& image);

/// Prints why the image may lack the latest writes: a corrupt meta page, or a crashed member's WAL.
void warn_if_outdated(FileSystem& fs, tool::Console& console, const Image& image);

/// Returns a warning if the file belongs to a crashed member whose latest writes are only in its
/// WAL. Returns an empty string otherwise.
std::string newer_entries(FileSystem& fs, const Image& image);

/// Turns the success of a read into kCorruption if a corrupt meta page may hide a later commit. A
/// raw image, and one whose meta page the user has selected (`slot` is not -1), are as requested.
Result<int> unless_commit_is_hidden(Result<int> code, const Image& image, int slot);

/// Runs recovery::verify_end() with a progress bar.
Result<bool> verify_hash(Session& session, tool::Console& console, const Image& image);

/// Runs `body`, which prints what it reads and returns an exit code. Unless the image is raw, first
/// verifies the SHA-256 hash of a snapshot, and warns if it is wrong.
/// Errors: those of `body`; otherwise kCorruption if the hash is wrong; I/O.
Result<int> read_despite_hash(Session& session, tool::Console& console, const Image& image,
                              const std::function<Result<int>()>& body);

/// Opens the file and runs `body` through read_despite_hash(). Warns
/// on stderr if another process is writing the file. Returns the exit code of `body`, or
/// kFoundWrong if the file changed so that the output may mix two states.
int with_image(Session& session, tool::Console& console, const std::string& path,
               const std::function<Result<int>(const Image&)>& body,
               const Image::Options& options = {});

/// Walks the whole tree with a progress bar, and returns its page usage and errors (a census).
Census census_of(Session& session, tool::Console& console, const Image& image);

/// Prints the errors that the census found, and a suggested next command, to stderr. Returns the
/// exit code.
int verdict(Session& session, tool::Console& console, const Census& census, const Image& image);

/// Returns the name of the page type that the flags of a page header indicate.
const char* type_name(std::uint16_t flags);

}  // namespace truss::boltctl
