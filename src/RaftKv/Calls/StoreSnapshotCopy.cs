using RaftKv.Commands;
using RaftKv.Encryption;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Calls;

/// <summary>A point-in-time copy of the store that can be written to a stream. It is encrypted if there is a key.</summary>
internal sealed class StoreSnapshotCopy : IDisposable
{
    private const int PieceBytes = 1024 * 1024;

    private readonly StoreReader _reader;
    private readonly MvccStore _store;
    private readonly StoreExporter _exporter;
    private readonly BackupKey? _encryptionKey;

    private StoreSnapshotCopy(StoreReader reader, MvccStore store, bool usesDumpFormat, BackupKey? encryptionKey) =>
        (_reader, _store, _exporter, _encryptionKey) = (reader, store, new StoreExporter(store.BeginBackup(), usesDumpFormat), encryptionKey);

    public long Revision => _exporter.Backup.Revision;

    /// <summary>The size of the copy if it is the store's file. For a compressed copy, it is only an estimate.</summary>
    public long FileBytes => _encryptionKey is null ? _exporter.Backup.Length : EncryptedBackupFormat.FileBytesForContent(_exporter.Backup.Length);

    /// <summary>Takes a checkpoint, and opens it for copying.</summary>
    public static StoreSnapshotCopy CheckpointAndOpen(KeyValueStateMachine machine, StoreReader reader, int activeFormat, BackupKey? encryptionKey) =>
        reader.WithPinnedStore(
        store =>
    {
        machine.Checkpoint();
        return new StoreSnapshotCopy(reader, store, MachineFormat.CompressesSnapshots(activeFormat), encryptionKey);
    });

    /// <summary>Returns the file in chunks of at most the given size, or of one encrypted part. Each is valid until the next is requested.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> ReadPieces(int pieceBytes) =>
        FileEncryptor.Encrypt(_encryptionKey, EncryptedBackupFormat.StandaloneBackupName, ReadUnencryptedPieces(pieceBytes));

    /// <summary>Writes the copy, and returns its length.</summary>
    public async Task<long> WriteAsync(Stream destination, CancellationToken cancellationToken)
    {
        long length = 0;
        foreach (ReadOnlyMemory<byte> piece in ReadPieces(PieceBytes))
        {
            await destination.WriteAsync(piece, cancellationToken).ConfigureAwait(false);
            length += piece.Length;
        }
        return length;
    }

    public void Dispose() => _exporter.Dispose();

    private IEnumerable<ReadOnlyMemory<byte>> ReadUnencryptedPieces(int pieceBytes)
    {
        byte[] buffer = new byte[pieceBytes];
        for (long offset = 0; Read(offset, buffer) is > 0 and var count; offset += count)
            yield return buffer.AsMemory(0, count);
    }

    // The store may be replaced or closed between two reads, so each read checks it.
    private int Read(long offset, Memory<byte> piece) => _reader.WithPinnedStore(store =>
    {
        if (store != _store)
        {
            throw new RaftKvException(
                "The backup was interrupted, because the store was replaced by a snapshot from another member.", WriteOutcome.NotApplied)
            {
                Error = RaftKvError.Busy,
            };
        }
        return _exporter.Read(offset, piece.Span);
    });
}
