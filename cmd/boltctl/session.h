#pragma once

#include <functional>
#include <ostream>

#include "commands.h"
#include "truss/bolttool/census.h"
#include "truss/bolttool/image.h"
#include "truss/tool/console.h"
#include "truss/tool/exit_code.h"
#include "truss/tool/json_writer.h"
#include "truss/tool/progress.h"
#include "truss/tool/report.h"
#include "truss/tool/session.h"
#include "truss/tool/unlocked_files.h"

namespace truss::boltctl {

using namespace bolttool;  // what the commands are about

/// What every command of boltctl has at hand.
struct Session : tool::Session {
  explicit Session(const Environment& with)
      : tool::Session{with.files, with.clock}, environment(with) {}

  Environment environment;
  tool::PrivateFiles temporaries{files};  ///< for a result that has no name yet
};

// Each adds one command, or a few of a kind, to the root.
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

/// The option `--state 0|1` of commands that read.
void add_state_option(tool::Command& command, std::int64_t* slot);

/// What to do about a damaged file: the member's log may have it all, else what is left is
/// gathered.
std::vector<std::string> next_for_damage(FileSystem& fs, const std::string& path);
/// What to do where nothing can be gathered: the log of its member may still say what was written;
/// of a lone file only a backup is left.
std::vector<std::string> next_for_nothing(FileSystem& fs, const std::string& path);

/// Says on stderr what went wrong, and what to do then; the exit code for it.
/// \param path  the file that was asked for
int failed(Session& session, tool::Console& console, Error error, const std::string& path);

/// The refusal for a file that was written to each time it was read.
Error moved_on(const std::string& path);

/// Why the state that is read may not be the last one that was committed; empty if it is.
std::string doubt_about_state(const Image& image);

/// Opens the file, runs `body`, and says so if the file is or was being written meanwhile.
/// Exit code kFoundWrong if what was shown may mix two states.
int with_image(Session& session, tool::Console& console, const std::string& path,
               const std::function<Result<int>(const Image&)>& body,
               const Image::Options& options = {});

/// take_census() with a progress bar.
Census census_of(Session& session, tool::Console& console, const Image& image);

/// Says on stderr what the census met with, and what to do about it. Returns the exit code.
int verdict(Session& session, tool::Console& console, const Census& census, const Image& image);

/// Name of a page's type by its flags.
const char* type_name(std::uint16_t flags);

/// What a file holds beyond bolt's own: see etcd.h.
std::string shown_path(const std::vector<ByteView>& buckets);

}  // namespace truss::boltctl
