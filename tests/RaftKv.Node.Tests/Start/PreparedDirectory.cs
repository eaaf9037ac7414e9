using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Start;

/// <summary>The files of member 1, written without running it, so that they are the same in every run.</summary>
internal sealed class PreparedDirectory
{
    public static readonly string[] Kinds =
        ["empty", "sole", "sole compacted", "of two", "of three", "of three compacted", "of three elsewhere", "of three custom"];

    public static readonly string[] Changes =
    [
        "no identity", "damaged identity", "unreadable identity", "generated ID", "no log", "unreadable log", "damaged entry", "no log.created",
        "no owner", "other owner", "no state", "damaged state", "newer state", "second-cluster", "restored", "founding", "local-store", "forced",
        "raise-0",
    ];

    /// <summary>The disk identity in the names of marker files. The group itself has no identity.</summary>
    public static readonly string DiskIdentity = $"{new NodeIdentity("orders", new NodeId(1), Incarnation: 7).DeriveRaftIncarnation(5):x16}";

    private const int Entries = 24;

    private static readonly byte[] MarkedPayload = "this entry is damaged"u8.ToArray();

    private static readonly LogFormatRange Formats = LogFormatRange.First;

    private NodeIdentity _identity = new("orders", new NodeId(1), Incarnation: 7);

    /// <param name="kind">One of <see cref="Kinds"/>.</param>
    /// <param name="logDirectory">An empty folder, which gets the log if the kind keeps it elsewhere.</param>
    /// <param name="changes">Some of <see cref="Changes"/>, or a file's name after "with", "without" or "garbled".</param>
    public PreparedDirectory(string kind, string logDirectory, string[] changes)
    {
        bool isElsewhere = kind.EndsWith("elsewhere", StringComparison.Ordinal);
        if (kind != "empty")
            Fill(kind.Split(' '), logDirectory);
        // The identity is changed last, because other changes rewrite it.
        foreach (string change in Enumerable.Reverse(changes))
            Apply(change);
        Dictionary<string, byte[]> files = Disk.Files().ToDictionary(path => path, Disk.ReadFile);
        foreach (string path in Disk.Files().Where(path => isElsewhere && path.StartsWith("wal/", StringComparison.Ordinal)))
        {
            File.WriteAllBytes(Path.Combine(logDirectory, Path.GetFileName(path)), files[path]);
            files.Remove(path);
        }
        Disk = FileLoss.DiskWith(files);
        if (changes.Contains("unreadable identity") && files.ContainsKey(IdentityFile.FileName))
            Disk.MakeUnreadable(IdentityFile.FileName, 0, 1);
    }

    public SimulatedDisk Disk { get; private set; } = FileLoss.DiskWith([]);

    private static bool IsLog(string path) => path.EndsWith(".wal", StringComparison.Ordinal) || path == SimulatedLogStore.JournalFilePath;

    private void Fill(string[] kind, string logDirectory)
    {
        NodeId[] voters = [.. Enumerable.Range(1, kind.Contains("three") ? 3 : kind.Contains("two") ? 2 : 1).Select(id => new NodeId(id))];
        using (WriteAheadLog log = CreateLog(kind[^1], logDirectory))
        {
            WalBatch batch = new();
            HardState hardState = new(new Term(1), voters[0], new LogIndex(Entries));
            for (int index = 1; index <= Entries; index++, batch.Clear())
            {
                batch.AddEntry(0, index, 1, (byte)EntryKind.Noop, index == 4 ? MarkedPayload : []);
                if (index is 1 or Entries)
                    batch.SetState(0, new PersistedGroupState(hardState, LogPosition.Zero, new Configuration(voters)).Encode());
                log.Append(batch);
            }
            if (kind.Contains("compacted"))
                new EntryStore(log, default, Configuration.Empty).Release(new LogIndex(2));
        }
        IdentityFile.Create(Disk.Root, _identity);
        WriteState(kind.Contains("compacted") ? 6 : 2);
        Disk.WriteFile("log.created", []);
        Disk.WriteFile("store.created", []);
        Disk.Kill();
    }

    private WriteAheadLog CreateLog(string place, string logDirectory)
    {
        if (place == "custom")
        {
            _identity = _identity with { ExternalLogLocation = new LogLocation(Disk.Root.OpenDirectory("log").Path, 7) };
            SimulatedLogStore store = new(Disk.Root);
            WriteAheadLog.Create(store, 7);
            return WriteAheadLog.OpenExisting(store, Disk.Root)!;
        }
        if (place == "elsewhere")
        {
            _identity = _identity with { ExternalLogLocation = new LogLocation(logDirectory) };
            WriteOwner(_identity.Incarnation);
        }
        return WriteAheadLog.Open(
            Disk.Root.OpenDirectory("wal"), new() { SegmentBytes = RaftNodeOptions.LogSegmentBytesMin, Identity = 5, PreparesAhead = false });
    }

    private void WriteOwner(ulong incarnation) => new LogOwnerFile(incarnation, Disk.Root.Path, true).Write(Disk.Root.OpenDirectory("wal"));

    private void WriteState(long index)
    {
        using MvccStore store = MvccStore.Open(Disk.Root.OpenDirectory("store"), new MvccOptions());
        using (MvccWriteTransaction batch = store.BeginWrite())
            batch.Commit(new StorePosition(1, index));
        store.Checkpoint();
    }

    private void Apply(string change)
    {
        Action apply = change switch
        {
            "no identity" or "no log.created" or "no owner" => () => Replace(path => Path.GetFileName(path) == change[3..], _ => null),
            "damaged identity" => () => Replace(path => path == IdentityFile.FileName, Scramble),
            "unreadable identity" => () => { },
            "generated ID" => () => IdentityFile.Replace(Disk.Root, _identity with { NodeId = new NodeId(123_456_789_012) }),
            "no log" => () => Replace(IsLog, _ => null),
            "unreadable log" => () => Replace(IsLog, Scramble),
            "damaged entry" => () => Replace(IsLog, DamageMarkedEntry),
            "other owner" => () => WriteOwner(8),
            "no state" => () => Replace(path => path == "store/store.db", _ => null),
            "damaged state" => () => Replace(path => path == "store/store.db", Scramble),
            "newer state" => () => WriteState(2 * Entries),
            "forced" => () => IdentityFile.WritePending(Disk.Root, _identity),
            "later format" => WriteLaterFormat,
            _ => change.Split(' ') switch
            {
                ["with", var name] => () => WriteIfMissing(name),
                ["without", var name] => () => Replace(path => path == name, _ => null),
                ["garbled", var name] => () => Garble(name),
                _ => () => Disk.WriteFile(change, []),
            },
        };
        apply();
    }

    private void WriteIfMissing(string name)
    {
        if (Disk.Files().Contains(name))
            return;
        if (name == IdentityFile.PendingFileName)
            IdentityFile.WritePending(Disk.Root, _identity);
        else if (name == "binding")
            BootstrapProposalFile.Write(Disk.Root, new() { Node = new(1), Incarnation = 7, ProcessRunId = 1, SupportedFormats = Formats });
        else
            Disk.WriteFile(name, []);
    }

    private void Garble(string name)
    {
        WriteIfMissing(name);
        Replace(path => path == name, static content => content.Length == 0 ? [1, 2, 3] : Scramble(content));
    }

    private void WriteLaterFormat()
    {
        using WriteAheadLog log = WriteAheadLog.Open(Disk.Root.OpenDirectory("wal"), new() { PreparesAhead = false });
        PersistedGroupState state = PersistedGroupState.Decode(log.State(0).Span)!;
        Configuration later = new(state.BaseConfiguration.Members(), format: new LogFormat(LibraryFormatVersions.Max + 1, 1));
        WalBatch batch = new();
        batch.SetState(0, (state with { BaseConfiguration = later }).Encode());
        log.Append(batch);
    }

    private static byte[] Scramble(byte[] content) => Array.ConvertAll(content, static value => (byte)(value ^ 0x5A));

    private static byte[] DamageMarkedEntry(byte[] content)
    {
        if (content.AsSpan().IndexOf(MarkedPayload) is >= 0 and var offset)
            content[offset] ^= 1;
        return content;
    }

    private void Replace(Func<string, bool> isChosen, Func<byte[], byte[]?> change) => Disk = FileLoss.DiskWith(FileLoss.Apply(
        Disk.Files().ToDictionary(path => path, Disk.ReadFile),
        [.. Disk.Files().Where(isChosen).Select(path => new FileLoss(path, change(Disk.ReadFile(path))))]));
}
