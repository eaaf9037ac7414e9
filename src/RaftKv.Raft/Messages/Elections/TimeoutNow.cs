namespace RaftKv.Raft.Messages;

/// <summary>The leader asks a member that has the leader's whole log to campaign immediately (thesis 3.10).</summary>
public sealed class TimeoutNow() : Message(MessageKind.TimeoutNow);
