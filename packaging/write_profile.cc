// Linked only into the instrumented member that scripts/archive trains. A member ends by raising
// the signal that stopped it, so the exit handler that writes the profile would never run.

// GCC and the linker dictate these reserved names.
// NOLINTBEGIN(bugprone-reserved-identifier)
extern "C" void __gcov_dump();
extern "C" int __real_raise(int signal_number);

/// The linker substitutes this function for raise().
extern "C" int __wrap_raise(int signal_number) {
  __gcov_dump();
  return __real_raise(signal_number);
}
// NOLINTEND(bugprone-reserved-identifier)
