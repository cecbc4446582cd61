#include "truss/display/transaction.h"

#include <doctest/doctest.h>

#include "truss/json/json.h"
#include "truss/mvcc/requests.h"

namespace truss::display {

TEST_CASE("display: a transaction shows its comparisons, its requests and the branch that ran") {
  using namespace mvcc;
  const TxnRequest inner{{}, {{DeleteRangeRequest{.key = "a", .range_end = "b"}}}, {}};
  const TxnRequest txn{{{.target = CompareTarget::kMod, .key = "k", .number = 7},
                        {.result = static_cast<CompareResult>(-1),
                         .target = CompareTarget::kValue,
                         .key = "k",
                         .value = "old"}},
                       {{PutRequest{.key = "k", .value = "new"}}, {inner}},
                       {{RangeRequest{.key = "k"}}}};
  CHECK(transaction_text(txn, Branch::kElse, {.readable = true}) ==
        R"(txn if mod("k") = 7 and value("k") unknown--1 "old" )"
        R"(then {put "k" 3 B; txn {delete ["a", "b")}} else {get "k"} -> else ran)");

  const ValueDisplay redacted{tool::Values::kHidden, true};
  std::string text;
  JsonWriter json(text);
  write_transaction(json, txn, Branch::kThen, redacted);
  CHECK(Json::parse(text)["branch"].text() == "then");
  CHECK(Json::parse(text)["then"].items().at(1)["txn"]["then"].items().size() == 1);
  CHECK((text + transaction_text(txn, Branch::kThen, redacted)).find("old") == std::string::npos);
}

}  // namespace truss::display
