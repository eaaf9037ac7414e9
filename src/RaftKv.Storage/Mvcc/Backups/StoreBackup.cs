using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// A copy of the store's file at one checkpoint. You can read its parts repeatedly and in any order, so an interrupted transfer can resume. While it
/// is open, the checkpoint's pages are not reused, so the file may grow.
/// </summary>
/// <remarks>
/// The copy is a complete store with page checksums, which <see cref="StoreRestore"/> verifies before it installs the copy. Free pages are copied
/// unchanged, or as zeros if the file has been truncated.
/// </remarks>
public sealed class StoreBackup : IDisposable
{
    private const int PagesPerProgressReport = 1024;

    private readonly TreeStore _store;
    private readonly MetaPage _meta;
    private readonly PageReader _reader;
    private readonly byte[] _metaArea = new byte[PageFile.MetaAreaBytes];
    private bool _isDisposed;

    internal StoreBackup(TreeStore store)
    {
        _store = store;
        _reader = store.BeginBackup(out MetaPage meta);
        _meta = meta;
        meta.Encode(_metaArea.AsSpan((int)(meta.CheckpointSequence % 2) * MetaPage.MetaPageStrideBytes));
        Length = Math.Max(store.File.OffsetOf(meta.PageCount), PageFile.MetaAreaBytes);
        Position = new StorePosition(meta.MetaFields[MvccMetaFieldIndex.AppliedTerm], meta.MetaFields[MvccMetaFieldIndex.AppliedIndex]);
        Revision = meta.MetaFields[MvccMetaFieldIndex.RevisionMinusOne] + 1;
    }

    /// <summary>The size of the copy, in bytes.</summary>
    public long Length { get; }

    /// <summary>The log position that the copy includes.</summary>
    public StorePosition Position { get; }

    /// <summary>The newest revision in the copy.</summary>
    public long Revision { get; }

    /// <summary>Opens the dump of this checkpoint. Dispose of it before this backup.</summary>
    internal DumpGenerator OpenDump() => new(_store, _meta);

    /// <inheritdoc cref="MvccMetaFieldIndex.ErasedRevision"/>
    internal long ErasedRevision => _meta.MetaFields[MvccMetaFieldIndex.ErasedRevision];

    /// <summary>Reads a part of the copy.</summary>
    /// <param name="offset">The offset in the copy, in bytes.</param>
    /// <param name="destination">The buffer to fill. It must not extend past the end of the copy.</param>
    /// <exception cref="StorageIoException">The device failed to read. You can retry.</exception>
    public void Read(long offset, Span<byte> destination)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        ArgumentOutOfRangeException.ThrowIfNegative(offset);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(offset, Length - destination.Length);
        if (offset < _metaArea.Length)
        {
            int metaBytes = (int)Math.Min(_metaArea.Length - offset, destination.Length);
            _metaArea.AsSpan((int)offset, metaBytes).CopyTo(destination);
            destination = destination[metaBytes..];
            offset += metaBytes;
        }
        if (!destination.IsEmpty)
            _store.File.ReadUncheckedZeroPadded(offset, destination);
    }

    /// <summary>
    /// Verifies the pages of this checkpoint in the file. <see cref="MvccStore.Check"/> skips those that were replaced since.
    /// </summary>
    /// <param name="progress">Called periodically. May be null.</param>
    /// <returns>One message for each defect.</returns>
    public IReadOnlyList<string> FindDefects(Action? progress)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        var checker = new TreeChecker(_store, _reader, _meta.PageCount)
        {
            OnPageReached = reachedPageCount =>
            {
                if (reachedPageCount % PagesPerProgressReport == 0)
                    progress?.Invoke();
            },
        };
        checker.Check(_meta.Trees);
        try
        {
            FreeListCodec.Read(_store.File, _meta, []);
        }
        catch (StorageCorruptException corruption)
        {
            checker.ReportDefect(corruption.Message);
        }
        return checker.Defects;
    }

    /// <summary>Ends the backup.</summary>
    public void Dispose()
    {
        if (_isDisposed)
            return;
        _isDisposed = true;
        _store.EndRead(_reader);
    }
}
