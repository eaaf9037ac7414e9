namespace RaftKv.Tests.Support;

/// <summary>Mistakes that authors of log stores make.</summary>
public enum Flaw
{
    None,
    NeverSyncs,
    SyncsBeforeItWrites,
    SyncsOnlyItsFirstFlush,
    SyncsOnlyEntries,
    WritesAtTheNextFlush,
    ForgetsTheDirectory,
    CommitsEachCall,
    CommitsHardStateApart,
    CommitsWhenDisposed,
    IgnoresTruncate,
    ReleasesOneTooMany,
    MixesGroups,
    ReadsBeyondTheRange,
    SharesItsArrays,
    BelongsToOneThread,
}
