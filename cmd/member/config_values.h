#pragma once

#include <string>
#include <vector>

#include "flag_table.h"
#include "yaml_document.h"

namespace truss::member {

/// The value of a config key: the items of a list, or one text as the flag would take it. It is
/// empty if the key leaves the setting at its default.
using ConfigValue = std::vector<std::string>;

/// Returns whether etcd's config file has a list for this flag. URLs are one comma-separated text.
bool takes_list(const Flag& flag);

/// Converts the value of `key`, which sets `flag`. A single value may be written as etcd's config
/// file requires, or as on the command line, except that a duration is a number of nanoseconds.
/// Errors: kInvalidArgument with the line, the key and the expected form.
Result<ConfigValue> config_value(const Flag& flag, const std::string& key, const YamlNode& node);

}  // namespace truss::member
