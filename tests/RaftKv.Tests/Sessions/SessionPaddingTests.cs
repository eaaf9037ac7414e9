using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Sessions;

/// <summary>Source: docs/format.md. Before machine format 10, the block of a session can end with unused slots.</summary>
public sealed class SessionPaddingTests
{
    private static readonly Operation Put = Operation.Put("k", "v");

    // Release 0.7 computed these digests.
    [Theory]
    [InlineData(1, "DCC4C8901DF89C61B48EE926DC58287AB4EF4602AF49F3BD99")]
    [InlineData(4, "10D2B99FCFD40E9468A3C0CFAE071CFC9D14D9881D64C6E13B")]
    public void Format_9_writes_and_hashes_its_padding_as_released(int batchSize, string digestPrefix)
    {
        using KeyValueStateMachine machine = Apply(Log([(1, 0), (1, 100), (1, 200), (1, 70)], oldEntries: 4), batchSize);

        Assert.StartsWith(digestPrefix, StoreDigests.OfSlices(machine, MachineFormat.Ninth)[^1], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(6)]
    public void A_batch_that_spans_the_activation_writes_each_block_in_the_format_of_its_entry(int batchSize)
    {
        Command[] log = Log([(1, 200), (1, 100), (1, 0), (1, 101), (1, 300), (1, 400)], oldEntries: 3);
        using KeyValueStateMachine single = Apply(log, batchSize: 1);
        using KeyValueStateMachine batched = Apply(log, batchSize);

        Assert.Equal(StoreDigests.OfBlobs(single), StoreDigests.OfBlobs(batched));
        Assert.Equal([true, false, false, false, false], StoreDigests.OfBlobs(batched).Select(static blob => blob is [.., '0', '0']));
    }

    [Fact, Long]
    public void Stored_padding_moves_no_slice_boundary_in_more_than_4_MiB_of_sessions()
    {
        // Each block has one response of about 700 bytes. A batch pads all blocks of a session but its last.
        Operation swap = Operation.Put("k", new string('x', 700), new PutOptions { ReturnPrevious = true });
        const int Sessions = 300;
        Command[] log = Log([.. Enumerable.Range(0, Sessions * 22).Select(static i => (1 + (i % Sessions), i / Sessions * 64))], int.MaxValue, swap);
        using KeyValueStateMachine unpadded = Apply(log, batchSize: Sessions);
        using KeyValueStateMachine padded = Apply(log, batchSize: log.Length);

        Assert.NotEqual(SliceEnds(unpadded, MachineFormat.Ninth), SliceEnds(padded, MachineFormat.Ninth));
        Assert.Contains(SliceEnds(padded, MachineFormat.Newest), static end => end.StartsWith("0303", StringComparison.Ordinal));
        Assert.Equal(StoreDigests.OfSlices(unpadded, MachineFormat.Newest), StoreDigests.OfSlices(padded, MachineFormat.Newest));

        static string[] SliceEnds(KeyValueStateMachine machine, int format) =>
            [.. StoreDigests.OfSlices(machine, format).Select(static slice => slice.Split(':')[1])];
    }

    [Fact]
    public void Eviction_by_size_does_not_depend_on_padding_or_on_reloading_the_sessions()
    {
        const int LastSlot = WriteDeduplicationStamp.InFlightWritesMax - 1;
        Command[] log = Log([.. Enumerable.Range(0, 12).Select(static i => (1 + (i / 2), i % 2 * LastSlot))], oldEntries: 8);
        using KeyValueStateMachine single = Apply(log, batchSize: 1);
        using KeyValueStateMachine restarted = Apply(log, batchSize: 8, restarts: true);

        Assert.Equal(10, StoreDigests.OfBlobs(single).Count);
        Assert.Equal(StoreDigests.OfSlices(single, MachineFormat.Newest), StoreDigests.OfSlices(restarted, MachineFormat.Newest));
    }

    // The block has log index 5 and one slot: sequence 1, with a kept response of the bytes 7 and 0.
    [Theory]
    [InlineData("05 0101020700 0000", true)]
    [InlineData("06 0101020700", false)]
    [InlineData("05 0201020700", false)]
    [InlineData("05 0101020800 00", false)]
    [InlineData("05 00 0101020700", false)]
    [InlineData("05 0101020700 00 010002", false)]
    [InlineData("05 01010207", false)]
    [InlineData("05 0101020700 010109 00", false)]
    [InlineData("", false)]
    public void The_hash_ignores_only_unused_slots_at_the_end_of_a_session_block(string block, bool isEqual)
    {
        const string Original = "05 0101020700";

        Assert.Equal(isEqual, DigestOf(BlobNames.ForSessionBlock(1, 0), Original) == DigestOf(BlobNames.ForSessionBlock(1, 0), block));
        Assert.NotEqual(DigestOf(BlobNames.ForRecord("r"u8), Original), DigestOf(BlobNames.ForRecord("r"u8), block));
    }

    private static string DigestOf(byte[] name, string hex)
    {
        WriteBlobsCommand write = new([new BlobChange(name, Convert.FromHexString(hex.Replace(" ", "", StringComparison.Ordinal)))]);
        using KeyValueStateMachine machine = Apply([new Command(At(1), CommandCodec.Encode(write), MachineFormat.Newest)], batchSize: 1);
        return StoreDigests.OfSlices(machine, MachineFormat.Newest)[^1];
    }

    private static LogPosition At(int index) => new(new Term(1), new LogIndex(index));

    private static Command[] Log((int Session, int Slot)[] writes, int oldEntries, Operation? operation = null) =>
    [
        .. writes.Select((write, i) => new Command(
            At(i + 1),
            CommandCodec.Encode(new OperationCommand(operation ?? Put), new WriteDeduplicationStamp(write.Session, write.Slot, 1, true)),
            i < oldEntries ? MachineFormat.Ninth : MachineFormat.Newest)),
    ];

    private static KeyValueStateMachine Apply(Command[] log, int batchSize, bool restarts = false)
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        KeyValueStateMachine machine = new(disk.Root, new MvccOptions());
        foreach (Command[] batch in log.Chunk(batchSize))
        {
            if (restarts)
            {
                machine.Close(writesCheckpoint: true);
                machine = new KeyValueStateMachine(disk.Root, new MvccOptions());
            }
            machine.Apply(batch, new CollectedResults(batch.Length, isAwaited: false));
        }
        return machine;
    }
}
