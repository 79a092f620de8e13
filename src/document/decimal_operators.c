// This file is C because g++ has no such type. On x86-64 and arm64, gcc encodes _Decimal128 as BSON does (BID).
#ifndef __DECIMAL_BID_FORMAT__
#error "this compiler has no _Decimal128 in the BID encoding; use GCC on x86-64 or arm64"
#endif

void terrane_decimal_add(const _Decimal128* a, const _Decimal128* b, _Decimal128* sum) {
  *sum = *a + *b;
}

void terrane_decimal_multiply(const _Decimal128* a, const _Decimal128* b, _Decimal128* product) {
  *product = *a * *b;
}
