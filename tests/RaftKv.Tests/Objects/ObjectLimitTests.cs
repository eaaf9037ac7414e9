using System.Text.Json.Serialization;
using RaftKv.Commands;
using RaftKv.Objects;

namespace RaftKv.Tests.Objects;

/// <summary>No command and no snapshot stops an object permanently.</summary>
public sealed partial class ObjectLimitTests
{
    private static readonly ObjectKeyLayout Keys = new("bank");

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_command_that_runs_out_of_memory_fails_its_caller_and_stops_no_replica(bool isImpossible)
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Bank> bank = Open(member.Store), other = Open(member.Store);
        await other.QueryAsync(_ => 0);

        await Assert.ThrowsAnyAsync<OutOfMemoryException>(async () => await bank.ExecuteAsync(new Exhaust(isImpossible)));

        foreach (ReplicatedObject<Bank> replica in (ReplicatedObject<Bank>[])[bank, other, Open(member.Store)])
            Assert.Equal(0, await replica.QueryAsync(state => state.Notes.Count));
    }

    [Long]
    [Fact]
    public async Task A_command_that_does_not_return_is_reported_with_its_position()
    {
        await using OneMember member = await OneMember.OpenAsync(requestTimeout: TimeSpan.FromSeconds(1));
        using ReplicatedObject<Bank> bank = Open(member.Store);
        await Until.True(() => bank.QueryAsync(_ => 0, serializable: true).AsTask().IsCompletedSuccessfully, "the object is open");

        _ = bank.ExecuteAsync(new Hang()).AsTask();
        await Until.True(() => bank.Warning is not null, "the command is reported");

        Assert.Contains("run `raftkv objects skip bank ", bank.Warning, StringComparison.Ordinal);
        Hang.Release.Set();
        await Until.True(() => bank.Warning is null, "the warning is cleared");
    }

    [Fact]
    public void A_command_rejected_by_its_validation_does_not_copy_the_state() => SimulatedMember.Run(async member =>
    {
        using ReplicatedObject<Bank> bank = Open(member.Store);
        Bank before = (await bank.QueryAsync(state => new[] { state }))[0];

        await Assert.ThrowsAsync<KeyNotFoundException>(async () => await bank.ExecuteAsync(new Empty("nobody")));

        Assert.True(await bank.QueryAsync(state => state == before));
    });

    [Long, Slow]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_snapshot_that_does_not_fit_is_compressed_or_reported_and_never_fills_the_store(bool isCompressible)
    {
        await using OneMember member = await OneMember.OpenAsync(storeBytesMax: 16 << 20);
        await Until.True(() => member.Store.ObjectHostServices.Node.Status.ActiveFormat.Machine >= MachineFormat.Fourth, "the format is active");
        using ReplicatedObject<Bank> bank = Open(member.Store);
        await bank.ExecuteAsync(new Grow(5 << 20, isCompressible));
        await bank.SnapshotAsync();
        for (int i = 0; i < 6; i++)
            await member.Store.PutAsync(new[] { (byte)('a' + i) }, Incompressible.Bytes(1 << 20));

        await bank.ExecuteAsync(new Grow(1, isCompressible));
        Exception? failure = await Record.ExceptionAsync(() => bank.SnapshotAsync());

        Assert.Equal(isCompressible ? null : RaftKvError.NoSpace, (failure as RaftKvException)?.Error);
        Assert.Equal(isCompressible, bank.Warning?.Contains("Raise StoreBytesMax", StringComparison.Ordinal) != true);
        Assert.Equal(0, new StoredObjectReader(member.Store.ObjectHostServices.Reader, Keys).ReadOrphanChunkRevision());
        await member.PutAsync("still writable");
        await bank.ExecuteAsync(new Grow(1, isCompressible));
        Assert.Equal((5 << 20) + 2, await Open(member.Store).QueryAsync(state => state.Notes.Sum(note => note.Length)));
    }

    [Fact]
    public void Snapshot_chunks_of_a_dead_writer_are_deleted()
    {
        StoreWorld world = new(seed: 1);
        KeyValueStore store = world.Store(world.Cluster.Nodes[0]);
        world.Run(store.PutAsync(Keys.ChunkKey(revision: 1, index: 0), new byte[100]));

        Open(store);
        world.Cluster.Run(30_000_000);

        Assert.Equal(0, world.Run(store.CountAsync(Keys.ChunkKeys)));
    }

    private static ReplicatedObject<Bank> Open(KeyValueStore store) => store.OpenObject<Bank, LimitJson>("bank");

    internal sealed record Exhaust(bool IsImpossible) : ICommand<Bank>
    {
        public void Apply(Bank state)
        {
            state.Notes.Add("half");
            state.Notes.Add(IsImpossible ? new string(new char[int.MaxValue]) : throw new InsufficientMemoryException());
        }
    }

    internal sealed record Hang : ICommand<Bank>
    {
        public static ManualResetEventSlim Release { get; } = new();

        public void Apply(Bank state) => Release.Wait(TimeSpan.FromMinutes(1));
    }

    internal sealed record Empty(string Account) : IValidatedCommand<Bank>
    {
        public void Validate(Bank state) => _ = state.Accounts[Account];

        public void Apply(Bank state) => state.Accounts[Account] = 0;
    }

    internal sealed record Grow(int Length, bool IsCompressible) : ICommand<Bank>
    {
        public void Apply(Bank state) => state.Notes.Add(IsCompressible
            ? new string('x', Length)
            : new Random(1).GetString("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789", Length));
    }

    [JsonSerializable(typeof(Bank)), JsonSerializable(typeof(Exhaust)), JsonSerializable(typeof(Empty)), JsonSerializable(typeof(Grow))]
    [JsonSerializable(typeof(Hang))]
    internal sealed partial class LimitJson : JsonSerializerContext;
}
