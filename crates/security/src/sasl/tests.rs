//! Tests of the SASL state machine.
