namespace RaftKv.Storage.Wal;

/// <summary>A group whose entries keep a sealed segment, and so all later segments, from being freed.</summary>
/// <param name="GroupId">The group.</param>
/// <param name="EntryBytes">The stored size of all its entries.</param>
/// <param name="RetainedBytes">The size of the sealed segments from its oldest entry on.</param>
/// <param name="DelaysErasure">Whether an erasure waits for one of those segments to be deleted.</param>
internal readonly record struct GroupLogDiskUsage(long GroupId, long EntryBytes, long RetainedBytes, bool DelaysErasure);
