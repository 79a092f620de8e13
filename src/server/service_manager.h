// Talks to systemd, if it has started this process as a service of the type notify.
#pragma once

namespace terrane::server {

// Ends the wait of `systemctl start`. May be called again.
void NotifyReady();

}  // namespace terrane::server
