// The web console of a proxy: the files of its page, and the calls that the page makes.
//
// A call is POST /api/NAME with JSON. Its request passes the proxy's guard like that of any other client. The token is in
// the header Authorization and never in a cookie, and the content type must be JSON. So other web pages cannot make calls.
#pragma once

#include "net/web/http.h"
#include "proxy/server/entrance.h"

namespace terrane::console {

// The proxy must run for as long as the handler is called.
web::Handler MakeConsole(proxy::Entrance proxy);

}  // namespace terrane::console
