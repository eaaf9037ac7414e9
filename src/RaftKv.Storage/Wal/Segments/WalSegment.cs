using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>An open segment file.</summary>
internal sealed class WalSegment(WalSegmentHeader header, IStorageFile file) : IDisposable
{
    public WalSegmentHeader Header => header;

    public IStorageFile File => file;

    public string Name => file.Name;

    /// <summary>The number of readers that use the file, guarded by the log's lock. A pinned file is neither reused nor closed.</summary>
    public int PinCount { get; set; }

    public void Dispose() => file.Dispose();
}
