namespace RaftKv.Raft.Messages;

/// <summary>The leader asks its successor to campaign immediately (thesis 3.10).</summary>
internal sealed class TimeoutNow() : Message(MessageKind.TimeoutNow);
