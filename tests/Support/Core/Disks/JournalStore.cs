using System.Security.Cryptography;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Tests.Support;

/// <summary>A log store that writes each flush as one checked frame to one file and keeps everything in memory: right, or with one flaw.</summary>
internal sealed class JournalStore : ILogStore
{
    private const string Name = "journal";
    private const int HeaderBytes = sizeof(int) + SHA256.HashSizeInBytes;

    private readonly Flaw _flaw;
    private readonly IStorageFile _file;
    private readonly Thread _opener = Thread.CurrentThread;
    private readonly List<Change> _pending = [];
    private readonly List<(long Group, long Index, byte[] Bytes)> _entries = [];
    private readonly Dictionary<long, byte[]> _states = [];
    private Change[] _late = [];
    private long _end;
    private int _flushes;

    public JournalStore(IStorageDirectory directory, Flaw flaw = Flaw.None)
    {
        _flaw = flaw;
        _file = directory.Exists(Name) ? directory.Open(Name) : directory.Create(Name);
        if (flaw != Flaw.ForgetsTheDirectory)
            directory.Flush();
        Replay();
    }

    private enum Kind : byte
    {
        Append,
        Truncate,
        Release,
        State,
    }

    public int Entries => _entries.Count;

    public void Append(long group, long index, ReadOnlySpan<byte> entry) => Take(new Change(Kind.Append, Key(group), index, entry.ToArray()));

    public void Truncate(long group, long first) => Take(new Change(Kind.Truncate, Key(group), first, []));

    public void Release(long group, long last) => Take(new Change(Kind.Release, Key(group), last, []));

    public void WriteHardState(long group, ReadOnlySpan<byte> state) => Take(new Change(Kind.State, Key(group), 0, state.ToArray()));

    public IEnumerable<byte[]> Read(long group, long first, long last)
    {
        Assert.Empty(_pending);
        long end = _flaw == Flaw.ReadsBeyondTheRange ? long.MaxValue : last;
        return _entries.Where(entry => entry.Group == Key(group) && entry.Index >= first && entry.Index <= end)
            .Select(entry => _flaw == Flaw.SharesItsArrays ? entry.Bytes : [.. entry.Bytes]);
    }

    public byte[]? ReadHardState(long group) => _states.GetValueOrDefault(Key(group))?.ToArray();

    public void Flush()
    {
        Change[] changes = [.. _pending];
        _pending.Clear();
        if (_flaw == Flaw.WritesAtTheNextFlush)
            (changes, _late) = (_late, changes);
        foreach (IGrouping<bool, Change> frame in changes.GroupBy(change => _flaw == Flaw.CommitsHardStateApart && change.Kind == Kind.State))
            Write([.. frame]);
    }

    public void Dispose()
    {
        if (_flaw == Flaw.CommitsWhenDisposed)
            Flush();
        if (_late.Length > 0)
            Write(_late);
        _file.Dispose();
    }

    private long Key(long group) => _flaw == Flaw.MixesGroups ? (int)group : group;

    private void Take(Change change)
    {
        if (_flaw == Flaw.BelongsToOneThread && Thread.CurrentThread != _opener)
            throw new InvalidOperationException("The transaction belongs to another thread.");
        Apply(change);
        _pending.Add(change);
        if (_flaw == Flaw.CommitsEachCall)
            Flush();
    }

    private void Apply(Change change)
    {
        long released = change.Index + (_flaw == Flaw.ReleasesOneTooMany ? 1 : 0);
        if (change.Kind == Kind.State)
            _states[change.Group] = change.Bytes;
        else if (change.Kind == Kind.Append)
            _entries.Add((change.Group, change.Index, change.Bytes));
        else if (change.Kind == Kind.Release)
            _entries.RemoveAll(entry => entry.Group == change.Group && entry.Index <= released);
        else if (_flaw != Flaw.IgnoresTruncate)
            _entries.RemoveAll(entry => entry.Group == change.Group && entry.Index >= change.Index);
    }

    private void Write(Change[] changes)
    {
        using MemoryStream body = new();
        using BinaryWriter writer = new(body);
        foreach (Change change in changes)
        {
            writer.Write((byte)change.Kind);
            writer.Write(change.Group);
            writer.Write(change.Index);
            writer.Write(change.Bytes.Length);
            writer.Write(change.Bytes);
        }
        if (_flaw == Flaw.SyncsBeforeItWrites)
            _file.Flush();
        _file.Write(_end, [.. BitConverter.GetBytes((int)body.Length), .. SHA256.HashData(body.ToArray()), .. body.ToArray()]);
        _end += HeaderBytes + body.Length;
        bool syncs = _flaw switch
        {
            Flaw.NeverSyncs or Flaw.SyncsBeforeItWrites => false,
            Flaw.SyncsOnlyItsFirstFlush => _flushes++ == 0,
            Flaw.SyncsOnlyEntries => changes.Any(change => change.Kind != Kind.State),
            _ => true,
        };
        if (syncs)
            _file.Flush();
    }

    private void Replay()
    {
        byte[] all = new byte[_file.Length];
        _file.ReadExactly(0, all);
        int at = 0;
        while (all.Length - at >= HeaderBytes && BitConverter.ToInt32(all, at) is > 0 and var length && length <= all.Length - at - HeaderBytes
            && SHA256.HashData(all.AsSpan(at + HeaderBytes, length)).AsSpan().SequenceEqual(all.AsSpan(at + sizeof(int), SHA256.HashSizeInBytes)))
        {
            using BinaryReader reader = new(new MemoryStream(all, at + HeaderBytes, length));
            while (reader.BaseStream.Position < length)
                Apply(new Change((Kind)reader.ReadByte(), reader.ReadInt64(), reader.ReadInt64(), reader.ReadBytes(reader.ReadInt32())));
            at += HeaderBytes + length;
        }
        _file.SetLength(_end = at);
        _file.Flush();
    }

    private sealed record Change(Kind Kind, long Group, long Index, byte[] Bytes);
}
