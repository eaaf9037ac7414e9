using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>What a salvage has copied, and what the copy lacks.</summary>
/// <param name="Copy">The copy's content, and the pages that could not be read.</param>
/// <param name="Losses">Sentences about everything else that may be missing or stale.</param>
internal sealed record SalvageResult(StoreSalvageReport Copy, IReadOnlyList<string> Losses)
{
    /// <summary>The path of the store that was read, or null if the log alone has rebuilt it.</summary>
    public string? Source { get; init; }

    public long ReplayedEntries { get; init; }

    /// <summary>How many of the last replayed entries the member did not know to be committed.</summary>
    public long UncommittedEntries { get; init; }

    /// <summary>What the operator should know even about a complete copy.</summary>
    public IReadOnlyList<string> Notes { get; init; } = [];
}
