using RaftKv.Node.Persistence;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>
/// A stopped member's log, opened by the code of a start on a scratch copy. Its groups therefore look the same whether or not the member has been
/// started since it was damaged.
/// </summary>
internal sealed class ScratchLog : IDisposable
{
    /// <param name="root">The data directory, locked.</param>
    /// <param name="logFolder">The log's folder, which is only read.</param>
    /// <param name="progress">Called before each segment. May be null.</param>
    public ScratchLog(IStorageDirectory root, IStorageDirectory logFolder, Action<WalProgress>? progress = null)
    {
        LogFacts facts = StartFactReader.ReadLog(root, logFolder, otherMembers: 0);
        Folder = new OverlayDirectory(logFolder);
        if (facts.Log == LogCondition.Missing)
            MarkerFile.Create(Folder, OpenedLog.LostLogFileName);
        (Log, Unreadable) = OpenedLog.Open(Folder, WalOptions.ForScratchCopy(progress), StartPolicy.OthersToReadmit, number: 1);
        Facts = Unreadable is null ? facts : facts with { Log = LogCondition.Unreadable };
    }

    /// <summary>The scratch copy of the log's folder.</summary>
    public OverlayDirectory Folder { get; }

    /// <summary>The log, or the empty one that replaces it.</summary>
    public WriteAheadLog Log { get; }

    /// <summary>Why the log's end cannot be found, or null.</summary>
    public StorageCorruptException? Unreadable { get; }

    /// <summary>The facts for a member without other members.</summary>
    public LogFacts Facts { get; }

    public void Dispose()
    {
        Log.Dispose();
        Folder.Dispose();
    }
}
