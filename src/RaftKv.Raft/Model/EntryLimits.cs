namespace RaftKv.Raft;

/// <summary>The limits on the entry bytes that a core keeps in memory.</summary>
/// <param name="WindowBytes">See <see cref="RaftOptions.EntryWindowBytes"/>.</param>
/// <param name="ApplyBytes">See <see cref="RaftOptions.ApplyBytesMax"/>.</param>
/// <param name="UnwrittenBytes">
/// The limit on entry bytes that wait for the disk. At the limit, proposals are rejected with <see cref="ProposeStatus.Busy"/>, and a leader's
/// entries are dropped with <see cref="ReceiveStatus.NoRoom"/>, as if the message were lost. 0 rejects all entries.
/// </param>
public readonly record struct EntryLimits(long WindowBytes, long ApplyBytes, long UnwrittenBytes);
