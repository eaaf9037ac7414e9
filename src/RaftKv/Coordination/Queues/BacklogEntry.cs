namespace RaftKv.Coordination;

/// <summary>An item that waits behind the first item of its group.</summary>
internal sealed record BacklogEntry(string Id, QueuePosition Position);
