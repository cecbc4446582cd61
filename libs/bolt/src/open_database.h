#pragma once

#include "database.h"

namespace truss::bolt {

/// The application's handle of a Database.
class OpenDatabase final : public DB {
 public:
  explicit OpenDatabase(std::shared_ptr<Database> db) : db_(std::move(db)) {}
  ~OpenDatabase() override { db_->close(); }
  static Database& of(DB& db) { return *static_cast<OpenDatabase&>(db).db_; }

  Result<Tx> begin_read() override { return db_->begin_read(); }
  Result<Tx> begin_write() override { return db_->begin_write(); }
  const std::string& path() const override { return db_->path(); }
  std::uint32_t page_size() const override { return db_->page_size(); }
  Stats stats() const override { return db_->stats(); }
  Result<std::uint64_t> check(const std::function<void(const std::string&)>& report) override {
    return db_->check(report);
  }
  Result<> rewrite_freelist() override { return db_->rewrite_freelist(); }
  Result<> rewrite_meta_pages() override { return db_->rewrite_meta_pages(); }
  Result<bool> defragment(std::uint64_t pages, bool from_start) override {
    return db_->defragment(pages, from_start);
  }
  Result<> sync() override { return db_->sync(); }

 private:
  const std::shared_ptr<Database> db_;
};

}  // namespace truss::bolt
