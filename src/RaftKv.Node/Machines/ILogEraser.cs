using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>
/// Removes the bytes of a group's old entries from a member's log. An erasure is identified by a number. Calls fail with
/// <see cref="Storage.StorageException"/> and may then be repeated. A task never completes if the member stops first.
/// </summary>
internal interface ILogEraser
{
    /// <summary>Describes old data that this log cannot erase, or null.</summary>
    string? UnerasableDataDescription { get; }

    /// <summary>Whether the member is a witness with a committed role, and has erased all data that it has received.</summary>
    bool IsWitnessErased { get; }

    /// <summary>Whether the log has finished an erasure, even before a restart.</summary>
    Task<bool> HasErasedAsync(long erasureId);

    /// <summary>Separates the entries written so far from all later ones.</summary>
    Task BeginErasureAsync(long erasureId);

    /// <summary>Writes a checkpoint, and stops keeping entries for lagging members. Those members then need a snapshot.</summary>
    /// <param name="through">An applied command that was proposed after <see cref="BeginErasureAsync"/>, and so follows all entries to erase.</param>
    Task ReleaseEntriesAsync(LogIndex through);

    /// <summary>Deletes the old bytes, and the damaged log files that were set aside.</summary>
    /// <returns>The paths of those damaged files, or null if the entries are still needed.</returns>
    Task<IReadOnlyList<string>?> TryFinishErasureAsync(long erasureId);
}
