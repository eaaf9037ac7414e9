using System.Security.Cryptography;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Testing.World;

/// <summary>
/// An application's log store on a simulated disk. Like SQLite's write-ahead log, it writes each flush as one frame with a checksum, and treats the
/// first damaged frame as the end.
/// </summary>
/// <remarks>It is never closed: the end of the simulated process closes its file.</remarks>
internal sealed class SimulatedLogStore : ILogStore
{
    /// <summary>The file, from the root of the member's disk.</summary>
    public const string JournalFilePath = "journal";

    private const int FrameHeaderBytes = sizeof(int) + SHA256.HashSizeInBytes;

    // After a power failure, the member's own record of its flushes can lag by this many frames.
    private const int FlushCountLagFramesMax = 17;

    private readonly IStorageFile _file;
    private readonly List<LogMutation> _unflushedChanges = [];
    private readonly Dictionary<(long Group, long Index), byte[]> _entries = [];
    private readonly Dictionary<long, byte[]> _hardStates = [];
    private readonly bool _hasLostFlushes;
    private long _endOffset;

    public SimulatedLogStore(IStorageDirectory root)
    {
        _file = root.Exists(JournalFilePath) ? root.Open(JournalFilePath) : root.Create(JournalFilePath);
        root.Flush();
        byte[] content = new byte[_file.Length];
        _file.ReadExactly(0, content);
        (int Start, int End) lastFrame = default;
        foreach ((int start, int end) in FindFrameRanges(content))
        {
            using BinaryReader reader = new(new MemoryStream(content, start + FrameHeaderBytes, end - start - FrameHeaderBytes));
            while (reader.BaseStream.Position < reader.BaseStream.Length)
                Apply(new LogMutation((MutationKind)reader.ReadByte(), reader.ReadInt64(), reader.ReadInt64(), reader.ReadBytes(reader.ReadInt32())));
            lastFrame = (start, end);
        }

        int damagedFrameBytes = content.Length - lastFrame.End >= FrameHeaderBytes ? BitConverter.ToInt32(content, lastFrame.End) : -1;
        _hasLostFlushes = damagedFrameBytes >= 0 && damagedFrameBytes < content.Length
            && FindFrameRanges(content, lastFrame.End + FrameHeaderBytes + damagedFrameBytes).Count() >= FlushCountLagFramesMax;

        // Rewrite and flush the last frame, because after a failed flush it may be only in the cache.
        _file.SetLength(_endOffset = lastFrame.End);
        _file.Write(lastFrame.Start, content.AsSpan(lastFrame.Start..lastFrame.End));
        _file.Flush();
    }

    private enum MutationKind : byte
    {
        Append,
        Truncate,
        Release,
        HardState,
    }

    /// <summary>Checks the log that the member has just opened in this store.</summary>
    public void CheckLossWasDetected(WriteAheadLog log)
    {
        if (_hasLostFlushes && log.Recovery.Damage.Count == 0)
            throw new SimulationException("The member did not detect that its log store had lost flushed writes.");
    }

    /// <summary>
    /// Returns the byte range in which damage must be detected, even after a power failure. It excludes the first frame, without which there is no
    /// log.
    /// </summary>
    public static (long From, long To) DetectableDamageRange(SimulatedDisk flushedDisk) =>
        flushedDisk.Files().Contains(JournalFilePath)
            && FindFrameRanges(flushedDisk.ReadFile(JournalFilePath)).SkipLast(FlushCountLagFramesMax)
                .ToArray() is [var firstFrame, .., var lastFrame]
            ? (firstFrame.End, lastFrame.End)
            : default;

    public void Append(long group, long index, ReadOnlySpan<byte> entry) =>
        _unflushedChanges.Add(new LogMutation(MutationKind.Append, group, index, entry.ToArray()));

    public void Truncate(long group, long first) => _unflushedChanges.Add(new LogMutation(MutationKind.Truncate, group, first, []));

    public void Release(long group, long last) => _unflushedChanges.Add(new LogMutation(MutationKind.Release, group, last, []));

    public void WriteHardState(long group, ReadOnlySpan<byte> state) =>
        _unflushedChanges.Add(new LogMutation(MutationKind.HardState, group, 0, state.ToArray()));

    public byte[]? ReadHardState(long group) => _hardStates.GetValueOrDefault(group)?.ToArray();

    public IEnumerable<byte[]> Read(long group, long first, long last)
    {
        for (long index = first; index <= last && _entries.TryGetValue((group, index), out byte[]? entry); index++)
            yield return [.. entry];
    }

    public void Flush()
    {
        using MemoryStream body = new();
        using BinaryWriter writer = new(body);
        foreach (LogMutation change in _unflushedChanges)
        {
            writer.Write((byte)change.MutationKind);
            writer.Write(change.Group);
            writer.Write(change.Index);
            writer.Write(change.Bytes.Length);
            writer.Write(change.Bytes);
            Apply(change);
        }
        _unflushedChanges.Clear();
        byte[] bytes = body.ToArray();
        _file.Write(_endOffset, [.. BitConverter.GetBytes(bytes.Length), .. SHA256.HashData(bytes), .. bytes]);
        _endOffset += FrameHeaderBytes + bytes.Length;
        _file.Flush();
    }

    public void Dispose() => _file.Dispose();

    private static IEnumerable<(int Start, int End)> FindFrameRanges(byte[] content, int startOffset = 0)
    {
        for (int offset = startOffset; content.Length - offset >= FrameHeaderBytes;)
        {
            int length = BitConverter.ToInt32(content, offset);
            if (length < 0 || length > content.Length - offset - FrameHeaderBytes
                || !content.AsSpan(offset + sizeof(int), SHA256.HashSizeInBytes).SequenceEqual(
                    SHA256.HashData(content.AsSpan(offset + FrameHeaderBytes, length))))
            {
                yield break;
            }
            yield return (offset, offset += FrameHeaderBytes + length);
        }
    }

    private void Apply(LogMutation change)
    {
        if (change.MutationKind == MutationKind.HardState)
            _hardStates[change.Group] = change.Bytes;
        else if (change.MutationKind == MutationKind.Append)
            _entries.Add((change.Group, change.Index), change.Bytes);
        else
            RemoveEntries(change.Group, index => change.MutationKind == MutationKind.Release ? index <= change.Index : index >= change.Index);
    }

    private void RemoveEntries(long group, Func<long, bool> shouldRemove)
    {
        foreach ((long, long) key in _entries.Keys.Where(key => key.Group == group && shouldRemove(key.Index)).ToArray())
            _entries.Remove(key);
    }

    private sealed record LogMutation(MutationKind MutationKind, long Group, long Index, byte[] Bytes);
}
