using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node;

/// <summary>
/// The files of an <see cref="InMemoryStateMachine"/>. A checkpoint is written or received under a temporary name and then renamed, so a crash leaves
/// the old one or the new one. A snapshot is the checkpoint file itself, which stays readable after it is replaced.
/// </summary>
internal sealed class CheckpointFileStore
{
    public const string FileName = "checkpoint";

    private const string NewCheckpointFileName = "checkpoint.new";
    private const string ReceivedCheckpointFileName = "checkpoint.received";

    private readonly Action<CheckpointReader> _loadState;
    private volatile bool _isCheckpointIntact;

    /// <summary>Opens a directory, and loads its checkpoint if there is one.</summary>
    /// <param name="directory">The directory.</param>
    /// <param name="loadState">Replaces the state. It is called only for a file that has been verified.</param>
    public CheckpointFileStore(IStorageDirectory directory, Action<CheckpointReader> loadState)
    {
        (Directory, _loadState) = (directory, loadState);
        DeleteIfExists(NewCheckpointFileName);
        DeleteIfExists(ReceivedCheckpointFileName);
        if (!directory.Exists(FileName))
            return;
        // A killed process may have left the rename unflushed, and the log is about to be released up to this checkpoint.
        directory.Flush();
        using IStorageFile file = directory.Open(FileName);
        CheckpointReader.Verify(file);
        (DurablePosition, SizeBytes, _isCheckpointIntact) = (Load(file), file.Length, true);
    }

    public IStorageDirectory Directory { get; }

    /// <summary>The last command that the checkpoint includes.</summary>
    public LogPosition DurablePosition { get; private set; }

    /// <summary>The checkpoint's size.</summary>
    public long SizeBytes { get; private set; }

    /// <summary>Whether there is a checkpoint, and no transfer has failed to read it.</summary>
    public bool HasReadableCheckpoint => _isCheckpointIntact && Directory.Exists(FileName);

    /// <exception cref="StorageFullException">The disk is full. The previous checkpoint is intact.</exception>
    public void Write(CheckpointHeader header, Action<Stream> saveState)
    {
        long bytes;
        try
        {
            using IStorageFile file = AtomicFileWriter.CreateTemporary(Directory, NewCheckpointFileName);
            bytes = CheckpointFileWriter.Write(file, header, saveState);
        }
        catch (StorageFullException)
        {
            // The log needs the space.
            DeleteIfExists(NewCheckpointFileName);
            throw;
        }
        CommitTempFile(NewCheckpointFileName, header.Position, bytes);
    }

    public IMachineSnapshot OpenSnapshot() => new CheckpointSnapshot(this, Directory.Open(FileName), DurablePosition, SizeBytes);

    public IMachineReceiver BeginReceive() => new CheckpointReceiver(this);

    private LogPosition Load(IStorageFile file)
    {
        using CheckpointReader reader = new(file);
        _loadState(reader);
        return reader.Header.Position;
    }

    private void CommitTempFile(string tempFileName, LogPosition position, long sizeBytes)
    {
        AtomicFileWriter.RenameDurably(Directory, tempFileName, FileName, overwrite: true);
        (DurablePosition, SizeBytes, _isCheckpointIntact) = (position, sizeBytes, true);
    }

    private void DeleteIfExists(string name)
    {
        if (Directory.Exists(name))
            Directory.Delete(name);
    }

    // Checks the bytes while it sends them. If they are damaged, the next snapshot is saved from memory again.
    private sealed class CheckpointSnapshot(CheckpointFileStore fileStore, IStorageFile file, LogPosition position, long length) : IMachineSnapshot
    {
        private long _checksummedBytes;
        private uint _checksum;

        public LogPosition Position => position;

        public long? Length => length;

        public int Read(long offset, Span<byte> destination)
        {
            Span<byte> chunk = destination[..(int)Math.Min(destination.Length, length - offset)];
            try
            {
                file.ReadExactly(offset, chunk);
                long endOffset = Math.Min(offset + chunk.Length, length - CheckpointHeader.ChecksumBytes);
                if (endOffset > _checksummedBytes)
                    (_checksum, _checksummedBytes) =
                        (Crc32C.Compute(_checksum, chunk[(int)(_checksummedBytes - offset)..(int)(endOffset - offset)]), endOffset);
                if (offset + chunk.Length == length)
                    CheckpointReader.VerifyStoredChecksum(file, _checksum);
                return chunk.Length;
            }
            catch (StorageException)
            {
                fileStore._isCheckpointIntact = false;
                throw;
            }
        }

        public void Dispose() => file.Dispose();
    }

    private sealed class CheckpointReceiver(CheckpointFileStore fileStore) : IMachineReceiver
    {
        private IStorageFile? _file;

        public void Begin(long? length)
        {
            Dispose();
            _file = AtomicFileWriter.CreateTemporary(fileStore.Directory, ReceivedCheckpointFileName);
        }

        public void Write(long offset, ReadOnlySpan<byte> bytes) => _file!.Write(offset, bytes);

        public void Verify()
        {
            _file!.Flush();
            CheckpointReader.Verify(_file);
        }

        // Loads before it renames, so that a state that this build cannot load does not replace the checkpoint that it can.
        public void Install()
        {
            (LogPosition position, long sizeBytes) = (fileStore.Load(_file!), _file!.Length);
            Dispose();
            fileStore.CommitTempFile(ReceivedCheckpointFileName, position, sizeBytes);
        }

        public void Dispose()
        {
            _file?.Dispose();
            _file = null;
        }
    }
}
