using System.Security.Cryptography;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Backups;

/// <summary>Reads a state machine's backup twice: to verify it before any directory is touched, and to install it.</summary>
internal sealed class MachineBackupReader
{
    private const int ChunkBytes = 256 * 1024;

    private readonly Stream _source;
    private readonly long _snapshotOffset;
    private readonly long _snapshotBytes;

    /// <summary>Verifies the backup between the stream's position and its end.</summary>
    /// <exception cref="RaftKvException">The stream does not hold an intact backup that this build can read.</exception>
    public MachineBackupReader(Stream source)
    {
        Span<byte> header = stackalloc byte[MachineBackupHeader.SizeBytes];
        Header = MachineBackupHeader.Decode(header[..source.ReadAtLeast(header, header.Length, throwOnEndOfStream: false)]);
        _source = source;
        _snapshotOffset = source.Position;
        _snapshotBytes = source.Length - _snapshotOffset - SHA256.HashSizeInBytes;
        if (_snapshotBytes < 0)
            throw MachineBackupErrors.Damaged("it ends before its checksum");
        ReadSnapshot(receiver: null);
    }

    public MachineBackupHeader Header { get; }

    /// <summary>After <see cref="Install"/>, whether the backup is the snapshot of a new state machine. The log alone can then rebuild it.</summary>
    public bool EqualsNewState { get; private set; }

    /// <summary>Opens a state machine, installs the backup durably, and disposes of the state machine.</summary>
    public LogPosition Install(IStorageDirectory directory, Func<IStorageDirectory, ISnapshotMachine> openMachine)
    {
        ISnapshotMachine machine = openMachine(directory);
        try
        {
            (machine as InMemoryStateMachine)?.Open(directory);
            EqualsNewState = Header.Position == LogPosition.Zero && EqualsSnapshotOf(machine);
            InstallInto(machine);
            return machine.Durable == Header.Position
                ? Header.Position
                : throw MachineBackupErrors.NotInstalled(machine, $"Durable is {machine.Durable} after Install, but must be {Header.Position}");
        }
        finally
        {
            // On the thread pool, because the caller's synchronization context is blocked by this call.
            if (machine is IAsyncDisposable disposable and not IDisposable)
                Task.Run(() => disposable.DisposeAsync().AsTask()).GetAwaiter().GetResult();
            (machine as IDisposable)?.Dispose();
        }
    }

    private bool EqualsSnapshotOf(ISnapshotMachine machine)
    {
        try
        {
            using IMachineSnapshot snapshot = machine.OpenSnapshot();
            (byte[] actual, byte[] expected) = (new byte[ChunkBytes], new byte[ChunkBytes]);
            _source.Position = _snapshotOffset;
            for (long offset = 0; ; offset += ChunkBytes)
            {
                Span<byte> chunk = expected.AsSpan(0, (int)Math.Min(ChunkBytes, _snapshotBytes - offset));
                _source.ReadExactly(chunk);
                if (!actual.AsSpan(0, snapshot.Read(offset, actual)).SequenceEqual(chunk))
                    return false;
                if (chunk.Length < ChunkBytes)
                    return true;
            }
        }
        catch (Exception e) when (e is not StorageException)
        {
            // A state machine need not have a snapshot before it has a state. The backup then counts as a state that the log lacks.
            return false;
        }
    }

    private void InstallInto(ISnapshotMachine machine)
    {
        try
        {
            using IMachineReceiver receiver = machine.BeginReceive();
            receiver.Begin(_snapshotBytes);
            ReadSnapshot(receiver);
            receiver.Verify();
            receiver.Install();
        }
        catch (Exception e) when (e is StorageCorruptException or not (RaftKvException or StorageException))
        {
            throw MachineBackupErrors.NotInstalled(machine, e.Message, e);
        }
    }

    private void ReadSnapshot(IMachineReceiver? receiver)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(Header.Encode());
        _source.Position = _snapshotOffset;
        byte[] buffer = new byte[Math.Min(ChunkBytes, _snapshotBytes)];
        for (long offset = 0; offset < _snapshotBytes; offset += buffer.Length)
        {
            Span<byte> chunk = buffer.AsSpan(0, (int)Math.Min(buffer.Length, _snapshotBytes - offset));
            _source.ReadExactly(chunk);
            hash.AppendData(chunk);
            receiver?.Write(offset, chunk);
        }
        Span<byte> storedHash = stackalloc byte[SHA256.HashSizeInBytes];
        _source.ReadExactly(storedHash);
        if (!storedHash.SequenceEqual(hash.GetHashAndReset()))
            throw MachineBackupErrors.Damaged($"its {_snapshotBytes} bytes of state do not match their checksum");
    }
}
