#pragma once

#include "truss/net/channel.h"

namespace truss::net {

/// The handler of a stream that follows its whole connection. Open the stream with
/// `ends_on_goaway`. A connection informs only its latest observer.
class ConnectionObserver : public ClientStreamHandler {
 public:
  /// The server has accepted the connection, or has sent bytes for any call.
  virtual void on_activity() = 0;
};

}  // namespace truss::net
