using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Calls;

/// <summary>A point-in-time copy of the store that can be written to a stream.</summary>
internal sealed class StoreCopy : IDisposable
{
    private const int PieceBytes = 1024 * 1024;

    private readonly StoreReader _reader;
    private readonly MvccStore _store;
    private readonly StoreExport _export;

    private StoreCopy(StoreReader reader, MvccStore store, bool isDump) =>
        (_reader, _store, _export) = (reader, store, new StoreExport(store.BeginBackup(), isDump));

    public long Revision => _export.Backup.Revision;

    /// <summary>The size of the store's file. A compressed copy is usually smaller.</summary>
    public long FileBytes => _export.Backup.Length;

    /// <summary>Takes a checkpoint, and opens it for copying.</summary>
    public static StoreCopy Begin(KeyValueStateMachine machine, StoreReader reader, int activeFormat) => reader.Use(store =>
    {
        machine.Checkpoint();
        return new StoreCopy(reader, store, MachineFormat.CompressesCopies(activeFormat));
    });

    /// <summary>Writes the copy, and returns its length.</summary>
    public async Task<long> WriteAsync(Stream destination, CancellationToken cancellationToken)
    {
        byte[] piece = new byte[PieceBytes];
        long offset = 0;
        while (Read(offset, piece) is > 0 and var count)
        {
            await destination.WriteAsync(piece.AsMemory(0, count), cancellationToken).ConfigureAwait(false);
            offset += count;
        }
        return offset;
    }

    public void Dispose() => _export.Dispose();

    // The store may be replaced or closed between two reads, so each read checks it.
    public int Read(long offset, Memory<byte> piece) => _reader.Use(store =>
    {
        if (store != _store)
        {
            throw new RaftKvException("The store was replaced by another member's during the backup.", WriteOutcome.NotApplied)
            {
                Error = RaftKvError.Busy,
            };
        }
        return _export.Read(offset, piece.Span);
    });
}
