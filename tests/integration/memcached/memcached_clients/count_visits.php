<?php
// count_visits.php SESSION N: N requests, each of which counts itself in the session. Prints the
// last count.
set_error_handler(fn ($level, $message) => throw new ErrorException($message));

session_id($argv[1]);
for ($i = 0; $i < $argv[2]; $i++) {
    session_start();
    $visits = $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
    session_write_close();
}
echo $visits;
