using RaftKv.Encryption;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Calls;

/// <summary>A point-in-time copy of the store that can be written to a stream. It is encrypted if there is a key.</summary>
internal sealed class StoreCopy : IDisposable
{
    private const int PieceBytes = 1024 * 1024;

    private readonly StoreReader _reader;
    private readonly MvccStore _store;
    private readonly StoreBackup _backup;
    private readonly BackupKey? _key;

    private StoreCopy(StoreReader reader, MvccStore store, BackupKey? key) =>
        (_reader, _store, _backup, _key) = (reader, store, store.BeginBackup(), key);

    public long Revision => _backup.Revision;

    public long Length => _key is null ? _backup.Length : EncryptedFormat.FileBytes(_backup.Length);

    /// <summary>Takes a checkpoint, and opens it for copying.</summary>
    public static StoreCopy Begin(KeyValueStateMachine machine, StoreReader reader, BackupKey? key) => reader.Use(store =>
    {
        machine.Checkpoint();
        return new StoreCopy(reader, store, key);
    });

    /// <summary>Returns the file in chunks of at most the given size, or of one encrypted part. Each is valid until the next is requested.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Pieces(int pieceBytes) =>
        FileEncryptor.Encrypt(_key, EncryptedFormat.SingleFileName, PlainPieces(pieceBytes));

    public async Task WriteAsync(Stream destination, CancellationToken cancellationToken)
    {
        foreach (ReadOnlyMemory<byte> piece in Pieces(PieceBytes))
            await destination.WriteAsync(piece, cancellationToken).ConfigureAwait(false);
    }

    public void Dispose() => _backup.Dispose();

    private IEnumerable<ReadOnlyMemory<byte>> PlainPieces(int pieceBytes)
    {
        byte[] buffer = new byte[pieceBytes];
        for (long offset = 0; offset < _backup.Length; offset += pieceBytes)
        {
            Memory<byte> piece = buffer.AsMemory(0, (int)Math.Min(pieceBytes, _backup.Length - offset));
            Read(offset, piece);
            yield return piece;
        }
    }

    // The store may be replaced or closed between two reads, so each read checks it.
    private void Read(long offset, Memory<byte> piece) => _reader.Use(store =>
    {
        if (store != _store)
        {
            throw new RaftKvException("The store was replaced by another member's during the backup.", WriteOutcome.NotApplied)
            {
                Error = RaftKvError.Busy,
            };
        }
        _backup.Read(offset, piece.Span);
        return offset;
    });
}
