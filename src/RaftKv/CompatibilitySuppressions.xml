<?xml version="1.0" encoding="utf-8"?>
<Suppressions>
  <!--
    In release 0.3, this type implemented three internal interfaces of RaftKv.Node, which IStoreStateMachine replaces. Package validation reports
    them as missing, although no program can refer to them. Delete this file when the baseline is a later release.
  -->
  <Suppression>
    <DiagnosticId>CP0008</DiagnosticId>
    <Target>T:RaftKv.KeyValueStateMachine</Target>
    <Left>lib/net10.0/RaftKv.dll</Left>
    <Right>lib/net10.0/RaftKv.dll</Right>
    <IsBaselineSuppression>true</IsBaselineSuppression>
  </Suppression>
</Suppressions>
