using System.ComponentModel;

namespace RaftKv.EtcdFiles.Log;

/// <summary>An entry of etcd's log.</summary>
/// <param name="Term">The term of the leader that proposed it.</param>
/// <param name="Index">Its place in the log.</param>
/// <param name="IsConfiguration">Whether it changes who the members are; else it asks for something.</param>
/// <param name="Data">What it asks for; empty for the one with which a leader begins.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record EtcdLogEntry(ulong Term, ulong Index, bool IsConfiguration, ReadOnlyMemory<byte> Data);
