namespace RaftKv.EtcdFiles.Log;

/// <summary>An entry of etcd's log.</summary>
/// <param name="Term">The term of the leader that proposed it.</param>
/// <param name="Index">The entry's index.</param>
/// <param name="IsConfiguration">Whether the entry is a configuration change instead of a request.</param>
/// <param name="Data">The payload. It is empty for a new leader's first entry.</param>
internal sealed record EtcdLogEntry(ulong Term, ulong Index, bool IsConfiguration, ReadOnlyMemory<byte> Data);
