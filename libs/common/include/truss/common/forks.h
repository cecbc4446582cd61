#pragma once

#include <unistd.h>

#include <utility>

/// A forked child has copies of its parent's objects, but none of their threads. Their locks may
/// be held for ever, and their sockets and files are still the parent's.
namespace truss {

/// Returns whether the caller runs in a fork of the process `owner`. Thread: any.
inline bool is_fork_of(pid_t owner) { return ::getpid() != owner; }

/// Takes a smart pointer, and never destroys the object that it owns.
template <class Pointer>
void abandon(Pointer pointer) {
  static_cast<void>(new Pointer(std::move(pointer)));
}

}  // namespace truss
