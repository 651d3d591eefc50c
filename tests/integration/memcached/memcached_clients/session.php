<?php
// One request of a web shop: session.php add|look|logout. Prints the size of the cart.
set_error_handler(fn ($level, $message) => throw new ErrorException($message));

// The digests do not compress: each visit adds about 250 KB.
$article = fn ($i) => hash('sha512', "article $i", true);

session_id('visitor');
session_start();
$cart = $_SESSION['cart'] ?? [];
if ($cart !== array_map($article, array_keys($cart))) {
    throw new Exception('the cart is damaged');
}
if ($argv[1] === 'add') {
    $_SESSION['cart'] = array_map($article, range(0, count($cart) + 2999));
}
$argv[1] === 'logout' ? session_destroy() : session_write_close();
echo count($cart);
