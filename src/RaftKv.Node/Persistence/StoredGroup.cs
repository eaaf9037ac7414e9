using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Persistence;

/// <summary>The files of one group of a stopped member.</summary>
/// <param name="Id">The group.</param>
/// <param name="Root">The data directory.</param>
/// <param name="StateFolder">The state machine's folder.</param>
/// <param name="Log">The group's part of the log.</param>
internal sealed record StoredGroup(GroupId Id, IStorageDirectory Root, IStorageDirectory StateFolder, EntryStore Log);
