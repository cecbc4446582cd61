#include <algorithm>
#include <utility>

#include "session.h"
#include "truss/bolttool/buckets.h"
#include "truss/bolttool/etcd.h"
#include "truss/bolttool/intact_pairs.h"
#include "truss/bolttool/key_search.h"
#include "truss/bolttool/typed_names.h"
#include "truss/common/join.h"
#include "truss/common/visible_text.h"
#include "truss/display/display_options.h"
#include "truss/schema/key_value.h"
#include "truss/schema/readable.h"
#include "truss/schema/revision.h"

// The commands `keys`, `get` and `dump`, which print the key-value pairs of a bucket. In an etcd
// database, the pairs are decoded. `keys` and `dump` share Printer, and `get` uses print_one().
namespace truss::boltctl {
namespace {

struct PairsWanted {
  std::string file;
  std::vector<std::string> words;  ///< the bucket path and, for `get`, the key
  std::int64_t slot = -1;          ///< the meta page to read; -1 selects the newer one
  std::uint64_t limit = 0;
  bool reverse = false;
  bool raw = false;
  bool hex = false;
  bool redact = false;
  std::vector<std::string> prefixes;
  display::DisplayOptions forms{"boltctl"};  ///< the options that select how values are shown
  display::ValueDisplay shown;               ///< set from `forms` before the file is read
};

std::vector<ByteView> views(const std::vector<std::string>& words) {
  return {words.begin(), words.end()};
}

/// Prints the pairs of one bucket. With `values` (`dump`), it prints the values too and descends
/// into nested buckets. Without it (`keys`), it prints only the keys.
class Printer {
 public:
  Printer(const Image& image, const PairsWanted& wanted, tool::Format format, bool values,
          tool::Console& console)
      : image_(image),
        wanted_(wanted),
        format_(format),
        values_(values),
        shown_(tool::values_if(wanted.redact)),
        console_(console),
        etcd_(is_db_of_etcd(image)),
        filter_(wanted.prefixes, !values),
        table_(console.out, {{"bucket", "bucket"}, {"key", "key"}, {"value", "value"}},
               tool::Format::kTable) {}

  void bucket(IntactPairs& pairs, const IntactPairs::Bucket& bucket, std::vector<ByteView>& path) {
    if (path.size() > bolt::kMaxNesting)
      return pairs.add_fault(
          image_.view().corrupt(bucket->key.data(), "the buckets are nested too deeply"));
    std::vector<bolt::KeyValue> nested;
    pairs.for_each(bucket, wanted_.reverse, [&](const bolt::KeyValue& kv) {
      if (kv.is_bucket && values_) {
        nested.push_back(kv);
        return true;
      }
      if (filter_.matches(decoding_path(path), kv)) print(path, kv);
      return wanted_.limit == 0 || printed_ < wanted_.limit;
    });
    for (const bolt::KeyValue& kv : nested) {
      if (wanted_.limit != 0 && printed_ >= wanted_.limit) break;
      path.push_back(kv.key);
      if (format_ == tool::Format::kText) heading_ = "bucket " + shown_path(path) + "\n";
      // If the bucket's name matches, print its heading now. Otherwise, its first match does that.
      if (filter_.matches(kv.key)) held_ += std::exchange(heading_, {});
      this->bucket(pairs, kv, path);
      path.pop_back();
    }
  }

  void flush() {
    console_.out << held_;
    held_.clear();
  }

  /// Reports what the search did not find or could not read, and returns the exit code.
  int finish(const std::vector<ByteView>& path) {
    if (format_ == tool::Format::kTable) table_.finish();
    if (filter_.undecodable() > 0) {
      console_.err << "boltctl: " << image_.path() << ": the output omits " << filter_.undecodable()
                   << " of " << filter_.examined()
                   << " records, which cannot be decoded and may match the prefix"
                   << "; dump prints their bytes without --prefix"
                   << "\n";
      return tool::kFoundWrong;
    }
    // Whether the walk covered etcd's `key` bucket. At the top level, only `dump` descends into it.
    const bool searched_records = path.empty() ? values_ : path[0] == "key";
    if (printed_ == 0 && !wanted_.prefixes.empty()) {
      std::vector<std::string> sought;
      for (const std::string& prefix : wanted_.prefixes) sought.push_back(truss::quoted(prefix));
      console_.err << "boltctl: none of the " << filter_.examined()
                   << " keys that were searched starts with " << join_words(sought, " or ")
                   << (etcd_ && !searched_records
                           ? "; etcd's keys are in the bucket `key`, which was not searched\n"
                           : "\n");
    }
    return tool::kFine;
  }

 private:
  /// Returns the bucket path that selects the decoding. It is empty, which disables decoding,
  /// unless the file is an etcd database.
  const std::vector<ByteView>& decoding_path(const std::vector<ByteView>& path) const {
    return etcd_ ? path : no_path_;
  }

  void print(const std::vector<ByteView>& path, const bolt::KeyValue& kv) {
    ++printed_;
    held_ += std::exchange(heading_, {});
    if (format_ == tool::Format::kTable) return add_row(path, kv);
    format_ == tool::Format::kJson ? append_json(path, kv) : append_text(path, kv);
    // Lines are written in batches, which is much faster than one by one.
    constexpr std::size_t kHeldBytes = 64 << 10;
    held_ += '\n';
    if (held_.size() >= kHeldBytes) flush();
  }

  void add_row(const std::vector<ByteView>& path, const bolt::KeyValue& kv) {
    const PairText text =
        wanted_.raw ? raw_text(kv) : pair_text(decoding_path(path), kv, wanted_.shown);
    table_.add({shown_path(path), text.key + etcd_key_text(path, kv),
                with_value(kv) ? text.value : std::string()});
  }

  /// `keys` lists the `key` bucket by revision. Returns the etcd key to print next to a revision,
  /// if the output is a terminal or --prefix is given. Otherwise, scripts pass each line to
  /// `boltctl get`.
  std::optional<ByteView> etcd_key(const std::vector<ByteView>& path,
                                   const bolt::KeyValue& kv) const {
    const bool shows_etcd_keys = !wanted_.prefixes.empty() || console_.out_is_tty;
    if (!shows_etcd_keys || with_value(kv) || wanted_.raw || !etcd_ || path.size() != 1 ||
        path[0] != "key")
      return std::nullopt;
    const auto record = schema::decode_key_value(kv.value);
    return record ? std::optional(record->key) : std::nullopt;
  }

  std::string etcd_key_text(const std::vector<ByteView>& path, const bolt::KeyValue& kv) const {
    const auto key = etcd_key(path, kv);
    return key ? "  " + truss::quoted(*key) : "";
  }

  bool with_value(const bolt::KeyValue& kv) const { return values_ || kv.is_bucket; }

  void append_text(const std::vector<ByteView>& path, const bolt::KeyValue& kv) {
    if (wanted_.raw) {
      const PairText text = raw_text(kv);
      held_ += text.key;
      if (with_value(kv)) held_ += "  " + text.value;
    } else {
      append_key_text(held_, decoding_path(path), kv);
      held_ += etcd_key_text(path, kv);
      if (with_value(kv)) append_value_text(held_ += "  ", decoding_path(path), kv, wanted_.shown);
    }
  }

  PairText raw_text(const bolt::KeyValue& kv) const {
    const bool hidden = shown_ == tool::Values::kHidden;
    if (kv.is_bucket) return {truss::quoted(kv.key), "(bucket)"};
    return {truss::quoted(kv.key), hidden ? tool::hidden_value(kv.value) : truss::quoted(kv.value)};
  }

  void append_json(const std::vector<ByteView>& path, const bolt::KeyValue& kv) {
    tool::JsonWriter json(held_);
    json.begin_object();
    if (values_) json.field("bucket", shown_path(path));
    json.bytes("key", kv.key);
    if (kv.is_bucket) {
      json.field("isBucket", true);
    } else if (values_) {
      tool::write_value(json, "value", kv.value, wanted_.raw ? shown_ : shown_values(kv, shown_));
    }
    if (!wanted_.raw && values_) write_decoded(json, decoding_path(path), kv, wanted_.shown);
    if (!wanted_.raw && !values_) write_decoded_key(json, decoding_path(path), kv);
    if (const auto key = etcd_key(path, kv))
      json.key("keyValue").begin_object().bytes("key", *key).end_object();
    json.end_object();
  }

  const Image& image_;
  const PairsWanted& wanted_;
  const tool::Format format_;
  const bool values_;         ///< true for `dump`, false for `keys`
  const tool::Values shown_;  ///< whether --redact hides the values
  tool::Console& console_;
  const bool etcd_;  ///< the file is an etcd database
  PrefixFilter filter_;
  std::string heading_;  ///< the current bucket's heading, until it is printed
  const std::vector<ByteView> no_path_;
  tool::TableStream table_;
  std::string held_;  ///< output that has not been written yet
  std::uint64_t printed_ = 0;
};

/// Prints the faults but the last, which it returns, so that the advice follows them all.
Error report_faults(const Image& image, const IntactPairs& pairs, tool::Console& console) {
  const std::vector<Error>& faults = pairs.faults();
  // with_image() reports a concurrent write, which looks like corruption.
  for (std::size_t i = 0; i + 1 < faults.size() && !image.moved_on(); ++i)
    console.err << "boltctl: " << visible_text(schema::with_revisions(faults[i].message)) << "\n";
  Error last = faults.back();
  if (const std::uint64_t more = pairs.fault_count() - faults.size(); more > 0)
    last.message += " (and " + std::to_string(more) + " more errors)";
  last.message += "; the output omits what is unreadable";
  return last;
}

Result<int> print_pairs(const Image& image, const PairsWanted& wanted, tool::Format format,
                        bool values, tool::Console& console) {
  const auto resolved = resolve_bucket(image, wanted.words);
  if (!resolved && resolved.error().code != Code::kCorruption) return Unexpected(resolved.error());
  // A corrupt page on the way may still have an intact record for the bucket.
  const std::vector<std::string> names = resolved.value_or(wanted.words);
  IntactPairs pairs(image);
  const auto bucket = pairs.find(names);
  if (!bucket) return Unexpected(resolved ? bucket.error() : resolved.error());
  std::vector<ByteView> path = views(names);
  Printer printer(image, wanted, format, values, console);
  printer.bucket(pairs, *bucket, path);
  printer.flush();
  const int code = printer.finish(path);
  if (pairs.faults().empty()) return code;
  return Unexpected(report_faults(image, pairs, console));
}

/// Implements `get`. In etcd's `key` bucket, a word that is not a revision is looked up as an etcd
/// key.
Result<int> print_one(const Image& image, const PairsWanted& wanted, tool::Format format,
                      tool::Console& console) {
  if (wanted.words.size() < 2)
    return fail(Code::kInvalidArgument,
                "specify a bucket and a key, for example: boltctl get FILE key 12");
  const std::vector<std::string> words(wanted.words.begin(), wanted.words.end() - 1);
  TRUSS_ASSIGN(const auto names, resolve_bucket(image, words));
  const auto path = is_db_of_etcd(image) ? views(names) : std::vector<ByteView>();
  TRUSS_ASSIGN(const bolt::Bucket bucket, find_bucket(image, names));
  const std::string& word = wanted.words.back();
  const auto by_bytes = [&](const std::string& key) { return find_pair(bucket, key); };
  TRUSS_ASSIGN(auto kv, wanted.hex ? parse_key(path, word, true).and_then(by_bytes)
                                   : resolve_pair(image, bucket, path, word));
  if (!kv && path.size() == 1 && path[0] == "key") {
    const std::string typed =
        wanted.hex ? printable(parse_key(path, word, true).value_or("")) : word;
    TRUSS_ASSIGN(kv, find_record(image, bucket, typed));
  }
  if (!kv) TRUSS_TRY(parse_key(path, word, wanted.hex));  // reports an invalid escape in the key
  if (!kv || kv->is_bucket) {
    console.err << "boltctl: " << (kv ? "the key names a bucket, not a value: " : "no such key: ")
                << wanted.words.back() << "\n";
    return tool::kFoundWrong;
  }
  if (wanted.raw) {
    console.out << kv->value;
    return tool::kFine;
  }
  const PairText shown = pair_text(path, *kv, wanted.shown);
  if (format == tool::Format::kText) {
    console.out << shown.value << "\n";
    return tool::kFine;
  }
  if (format == tool::Format::kTable) {
    tool::Table table({{"key", "key"}, {"value", "value"}});
    table.add({shown.key, shown.value});
    console.out << table.box();
    return tool::kFine;
  }
  std::string text;
  tool::JsonWriter json(text);
  json.begin_object().bytes("key", kv->key);
  tool::write_value(json, "value", kv->value, shown_values(*kv, tool::Values::kShown));
  write_decoded(json, path, *kv, wanted.shown);
  json.end_object();
  console.out << text << "\n";
  return tool::kFine;
}

using Body = std::function<Result<int>(const Image&, const PairsWanted&, tool::Console&)>;

/// Adds the --state option, and makes the command open the file and run `body`.
void finish(tool::Command& command, Session& session, const std::shared_ptr<PairsWanted>& wanted,
            const Body& body) {
  add_state_option(command, &wanted->slot);
  command.run([&session, wanted, body](tool::Console& console) {
    return with_image(session, console, wanted->file,
                      [&](const Image& image) -> Result<int> {
                        TRUSS_ASSIGN(wanted->shown,
                                     wanted->forms.open(session, console, wanted->redact));
                        return body(image, *wanted, console);
                      },
                      {.slot = static_cast<int>(wanted->slot)});
  });
}

/// Adds the arguments and options that `keys` and `dump` share.
void add_walk(tool::Command& command, PairsWanted& wanted, std::size_t min_buckets) {
  command.argument("FILE", "bolt file or data directory", &wanted.file, tool::Hint::kFile)
      .arguments("BUCKET", "bucket name, followed by the names of nested buckets", &wanted.words,
                 min_buckets)
      .option("--limit", "N", "maximum number of keys to print; the default, 0, prints all keys",
              &wanted.limit)
      .option("--prefix", "PREFIX",
              "print only keys that start with this prefix; in etcd's `key` bucket, these are the "
              "revisions of the etcd keys with this prefix; may be repeated",
              &wanted.prefixes)
      .flag("--reverse", "print keys in descending order", &wanted.reverse)
      .flag("--raw",
            "print keys and values as quoted bytes instead of decoding them; the output can then "
            "include password hashes",
            &wanted.raw);
}

}  // namespace

void add_pairs(tool::Command& root, Session& session) {
  auto keys = std::make_shared<PairsWanted>();
  tool::Command& keys_command = root.command(
      "keys", "list the keys of a bucket; for etcd's keys, use `snapctl get --keys-only`");
  add_walk(keys_command, *keys, 0);
  keys_command.example("List the top-level buckets:", "boltctl keys db")
      .example("List the ten newest revisions of an etcd database:",
               "boltctl keys db key --reverse --limit 10");
  finish(keys_command, session, keys,
         [&session](const Image& image, const PairsWanted& w, tool::Console& c) {
           return print_pairs(image, w, session.output.format(), false, c);
         });

  auto get = std::make_shared<PairsWanted>();
  tool::Command& get_command =
      root.command("get", "show one value of a bucket; for etcd's keys, use `snapctl get`");
  get_command.argument("FILE", "bolt file or data directory", &get->file, tool::Hint::kFile)
      .arguments("WORD", "bucket name, then the names of any nested buckets, then the key",
                 &get->words)
      .flag("--hex-key", "interpret the key argument as hexadecimal digits", &get->hex)
      .flag(
          "--raw",
          "write the raw bytes of the value to stdout; the output can then include password hashes",
          &get->raw)
      .describe(
          "Type bucket names and keys as boltctl prints them: \\xNN is one byte, and a/b is bucket "
          "b inside bucket a. Put -- before an argument that starts with a dash. In etcd's `key` "
          "bucket, you can give a revision as the key (12, 12_3, 12_3t), or an etcd key to get its "
          "newest revision. In the `lease` bucket, "
          "you can give the lease ID in hexadecimal. Password hashes are shown only with --raw.")
      .ignores_with("--output,--write-out", "--raw")
      .example("Show what revision 12 wrote:", "boltctl get db key 12")
      .example("Show the consistent index:", "boltctl get db meta consistent_index");
  get->forms.add_to(get_command);
  finish(get_command, session, get,
         [&session](const Image& image, const PairsWanted& w, tool::Console& c) {
           return print_one(image, w, session.output.format(), c);
         });

  auto dump = std::make_shared<PairsWanted>();
  tool::Command& dump_command =
      root.command("dump", "print the decoded keys and values of a bucket or of the entire file");
  add_walk(dump_command, *dump, 0);
  dump_command.flag("--redact", tool::kRedactHelp, &dump->redact)
      .describe(
          "etcd's buckets include key (every revision), lease, members, alarm, authUsers and "
          "authRoles. With -o json, prints one object per line. For each etcd user, the output "
          "shows the "
          "roles and whether a password is set. Password hashes are shown only with --raw.")
      .example("Show the newest change in an etcd database:",
               "boltctl dump db key --reverse --limit 1")
      .example("Show the permissions of each role:", "boltctl dump db authRoles")
      .example("Export the entire file as JSON:", "boltctl dump db -o json");
  dump->forms.add_to(dump_command);
  finish(dump_command, session, dump,
         [&session](const Image& image, const PairsWanted& w, tool::Console& c) {
           return print_pairs(image, w, session.output.format(), true, c);
         });
}

}  // namespace truss::boltctl
