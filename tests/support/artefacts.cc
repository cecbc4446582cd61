#include "truss/test_support/artefacts.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <stdexcept>

#include "truss/common/crc32c.h"
#include "truss/test_support/contents.h"
#include "truss/test_support/source_dir.h"
#include "truss/test_support/temp_dir.h"

namespace truss::test_support {
namespace {

void run(const std::string& command) {
  if (std::system(command.c_str()) != 0) throw std::runtime_error("failed: " + command);
}

const rapidjson::Document& document() {
  static const rapidjson::Document parsed = [] {
    std::ifstream in(artefact_dir() + "/manifest.json");
    std::stringstream text;
    text << in.rdbuf();
    rapidjson::Document out;
    out.Parse(text.str().c_str());
    if (out.HasParseError()) throw std::runtime_error("manifest.json does not parse");
    return out;
  }();
  return parsed;
}

/// `single` of `single.tar.xz`, `fragmented` of `fragmented.db.xz`.
std::string name_of(const std::string& file) {
  return std::filesystem::path(file).stem().stem().string();
}

/// A folder with what is in the archive: it is unpacked once in a build folder, by whoever needs it
/// first. Its checksum is in the name, so a changed one is unpacked anew. Who unpacks at the same
/// time as another takes what was there first.
std::string kept(const std::string& file) {
  const std::string from = artefact_dir() + "/" + file;
  const std::string all = program_dir() + "/../artefacts";
  std::string to = all + "/" + file + "-" + std::to_string(crc32c(test_support::contents(from)));
  if (std::filesystem::exists(to)) return to;
  std::filesystem::create_directories(all);
  const TempDir beside(all);
  const std::string whole = beside / "whole";
  std::filesystem::create_directory(whole);
  run(file.ends_with(".tar.xz") ? "tar -xJf '" + from + "' -C '" + whole + "'"
                                : "xz -dc '" + from + "' > '" + whole + "/" + name_of(file) + "'");
  std::error_code there_already;
  std::filesystem::rename(whole, to, there_already);
  if (!std::filesystem::exists(to)) throw std::runtime_error("no " + to);
  return to;
}

}  // namespace

std::string artefact_dir() { return source_dir() + "/tests/data/etcd-3.4.23"; }

void unpack_to(const std::string& dir, const std::string& file) {
  run("cp -a --sparse=always '" + kept(file) + "/.' '" + dir + "'");
}

const std::string& unpacked(const std::string& file) {
  static const TempDir dir;
  static std::map<std::string, std::string> done;
  if (const auto found = done.find(file); found != done.end()) return found->second;
  std::string to = dir / name_of(file);
  if (file.ends_with(".tar.xz")) std::filesystem::create_directories(to);
  unpack_to(file.ends_with(".tar.xz") ? to : dir.path(), file);
  return done.emplace(file, std::move(to)).first->second;
}

const rapidjson::Value& artefacts() { return document()["artefacts"]; }

const rapidjson::Value& manifest(std::string_view name) {
  return artefacts()[std::string(name).c_str()];
}

}  // namespace truss::test_support
