#include "help.h"

#include <doctest/doctest.h>

#include "flag_table.h"
#include "truss/test_support/source_dir.h"
#include "truss/test_support/tool_documents.h"

using namespace truss::member;

TEST_CASE("help: manual and completions in the tree are those of the flag table") {
  truss::test_support::check_tool_documents(description(),
                                            truss::test_support::source_dir() + "/docs/");
}

TEST_CASE("help: groups hold each flag once, in the order of the table") {
  std::size_t count = 0;
  const Flag* next = all_flags().data();
  for (const FlagGroup& group : flag_groups()) {
    CHECK(group.flags.data() == next);
    CHECK_FALSE(group.flags.empty());
    count += group.flags.size();
    next += group.flags.size();
  }
  CHECK(count == all_flags().size());
}

TEST_CASE("help: releases of a flag in words") {
  CHECK(releases_of(*find_flag("name")).empty());
  CHECK(releases_of(*find_flag("max-learners")) == "3.6 and later");
  CHECK(releases_of(*find_flag("enable-v2")) == "3.4 to 3.5");
  CHECK(releases_of(*find_flag("debug")) == "3.4 only");
}
