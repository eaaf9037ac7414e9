using System.Text;
using RaftKv.Objects;
using RaftKv.Testing;
using RaftKv.Testing.Disk;

namespace RaftKv.Tests.Objects;

/// <summary>Source: docs/using/own-state.md. An object that is opened twice on one store is two replicas.</summary>
public sealed class ReplicatedObjectTests
{
    [Fact]
    public async Task Every_member_returns_typed_results_and_sees_the_commands_of_the_others()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, leaseTime: null, OneMember.RequestTime);
        ReplicatedObject<Bank>[] banks = [.. cluster.Members.Select(Open)];

        for (int i = 1; i <= 6; i++)
        {
            Assert.Equal(i, await banks[i % 3].ExecuteAsync(new Transfer("reserve", "a", 1)));
            Assert.Equal(i, await banks[(i + 1) % 3].QueryAsync(bank => bank.Accounts["a"]));
        }
    }

    [Fact]
    public void Concurrent_commands_are_batched_and_keep_their_call_order() => SimulatedMember.Run(async member =>
    {
        using ReplicatedObject<Bank> bank = Open(member.Store);

        long[] balances = await Task.WhenAll(Enumerable.Range(0, 5000).Select(_ => bank.ExecuteAsync(new Transfer("reserve", "a", 1)).AsTask()));

        Assert.Equal(Enumerable.Range(1, 5000).Select(number => (long)number), balances);
        Assert.InRange(member.Store.Status.Revision, 2, 2500);
    });

    [Theory]
    [InlineData(1)]
    [InlineData(300)]
    public async Task A_command_that_throws_midway_fails_only_its_caller_and_changes_no_replica(int before)
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Bank> bank = Open(member.Store), other = Open(member.Store);
        Task<long>[] earlier = [.. Enumerable.Range(0, before).Select(_ => bank.ExecuteAsync(new Transfer("reserve", "a", 1)).AsTask())];
        Task<long>[] bad = [.. Enumerable.Range(0, 2).Select(_ => bank.ExecuteAsync(new Transfer("reserve", null, 7)).AsTask())];

        Assert.Equal(before + 1, await bank.ExecuteAsync(new Transfer("reserve", "a", 1)));

        Assert.Equal(before, await earlier[^1]);
        foreach (Task<long> one in bad)
            await Assert.ThrowsAsync<ArgumentNullException>(() => one);
        foreach (ReplicatedObject<Bank> replica in (ReplicatedObject<Bank>[])[bank, other, Open(member.Store)])
        {
            Assert.Equal((Bank.Total, before + 1), await replica.QueryAsync(state => (state.Sum(), state.Accounts["a"])));
            Assert.Equal((null, null), (replica.Fault, replica.Warning));
        }
    }

    [Fact]
    public async Task A_query_that_throws_fails_only_its_caller()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Bank> bank = Open(member.Store);

        await Assert.ThrowsAsync<KeyNotFoundException>(async () => await bank.QueryAsync(state => state.Accounts["nobody"]));

        Assert.Equal(Bank.Total, await bank.QueryAsync(state => state.Sum(), serializable: true));
    }

    [Fact]
    public async Task A_command_that_is_unknown_unserializable_too_large_or_cancelled_is_not_sent()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Bank> bank = Open(member.Store), older = member.Store.OpenObject<Bank, OlderBankJson>("bank");

        ArgumentException unknown = await Assert.ThrowsAsync<ArgumentException>(async () => await older.ExecuteAsync(new Note("")));
        await Assert.ThrowsAsync<ArgumentException>(async () => await bank.ExecuteAsync(new Divide(double.NaN, 1)));
        InvalidRequestException large =
            await Assert.ThrowsAsync<InvalidRequestException>(async () => await bank.ExecuteAsync(new Note(new string('x', 2 << 20))));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await bank.ExecuteAsync(new Note(""), new CancellationToken(true)));

        Assert.Contains("add [JsonSerializable(typeof(Note))]", unknown.Message, StringComparison.Ordinal);
        Assert.Equal(RequestError.RequestTooLarge, large.Error);
        Assert.Equal(0, await member.Store.CountAsync(new ObjectKeyLayout("bank").EntryKeys));
    }

    [Fact]
    public async Task The_largest_command_and_a_larger_state_work_with_the_smallest_request_limit()
    {
        KeyValueStoreOptions options =
            new() { Storage = new MemoryDirectory(), RequestBytesMax = 1024, KeyBytesMax = 128, RequestTimeout = OneMember.RequestTime };
        await using KeyValueStore store = await KeyValueStore.OpenAsync(options);
        string name = new('n', 64);
        using ReplicatedObject<Bank> bank = store.OpenObject<Bank, BankJson>(name);
        Note largest = new(new string('x', 1024 - 384 - """Note {"Text":""}""".Length));

        await Task.WhenAll(Enumerable.Range(0, 5).Select(_ => bank.ExecuteAsync(largest).AsTask()));
        await bank.SnapshotAsync();
        await new ObjectSnapshotWriter(store.ObjectHostServices, new ObjectKeyLayout(name)).TruncateLogAsync(store.Status.Revision);

        await Assert.ThrowsAsync<InvalidRequestException>(async () => await bank.ExecuteAsync(new Note(largest.Text + "x")));
        Assert.Equal(5, await store.OpenObject<Bank, BankJson>(name).QueryAsync(state => state.Notes.Count));
    }

    [Long]
    [Fact]
    public async Task An_unknown_command_stops_the_object_on_an_older_build_until_a_newer_build_runs()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using (ReplicatedObject<Bank> first = Open(member.Store))
            await first.ExecuteAsync(new Close("a"));

        using ReplicatedObject<Bank> older = member.Store.OpenObject<Bank, OlderBankJson>("bank");

        RaftKvException stopped = await Assert.ThrowsAsync<RaftKvException>(async () => await older.QueryAsync(state => state.Sum()));
        Assert.Equal(
            "The object 'bank' has stopped on this replica; the store still runs. This build cannot read one of the object's commands. "
            + "OlderBankJson has no command 'Close'. If the command was renamed, set TypeInfoPropertyName = \"Close\" in its [JsonSerializable]. "
            + "Otherwise restore the command, or deploy the build that has it.",
            stopped.Message);
        Assert.Equal(stopped.Message, older.Fault?.Message);
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(async () => await older.ExecuteAsync(new Transfer("reserve", "a", 1)));
        Assert.Equal((RaftKvError.Faulted, WriteOutcome.NotApplied), (refused.Error, refused.Outcome));
        await Assert.ThrowsAsync<RaftKvException>(async () => await older.QueryAsync(state => state.Sum(), serializable: true));
        await member.PutAsync("key");
        using ReplicatedObject<Bank> newer = Open(member.Store);
        Assert.Equal(1, await newer.ExecuteAsync(new Transfer("reserve", "a", 1)));
        await Until.True(() => older.Fault is null, "it resumes");
        Assert.Equal(2, await older.ExecuteAsync(new Transfer("reserve", "a", 1)));
    }

    [Fact]
    public async Task Acknowledged_commands_survive_a_restart_and_calls_fail_while_the_store_is_closed()
    {
        SimulatedDisk disk = new(new Raft.SplittableRandom(1));
        ReplicatedObject<Bank> bank;
        await using (OneMember first = await OneMember.OpenAsync(disk))
        {
            bank = Open(first.Store);
            await bank.ExecuteAsync(new Transfer("reserve", "a", 1));
            await bank.SnapshotAsync();
            await bank.ExecuteAsync(new Transfer("reserve", "a", 2));
        }
        RaftKvException command = await Assert.ThrowsAsync<RaftKvException>(async () => await bank.ExecuteAsync(new Note("")));
        RaftKvException query = await Assert.ThrowsAsync<RaftKvException>(async () => await bank.QueryAsync(_ => 0, serializable: true));
        await using OneMember second = await OneMember.OpenAsync(disk);

        Assert.Equal((RaftKvError.Stopped, WriteOutcome.NotApplied, RaftKvError.Stopped), (command.Error, command.Outcome, query.Error));
        Assert.Equal(3, await Open(second.Store).QueryAsync(state => state.Accounts["a"], serializable: true));
    }

    [Long]
    [Fact]
    public async Task Calls_fail_with_NotOpen_until_the_store_is_opened()
    {
        await using KeyValueStore store = KeyValueStore.Prepare(new() { Storage = new MemoryDirectory(), RequestTimeout = TimeSpan.FromSeconds(1) });
        using ReplicatedObject<Bank> bank = Open(store);

        RaftKvException early = await Assert.ThrowsAsync<RaftKvException>(async () => await bank.ExecuteAsync(new Note("early")));
        await store.StartAsync();

        Assert.Equal((RaftKvError.NotOpen, WriteOutcome.NotApplied), (early.Error, early.Outcome));
        Assert.Equal(0, await Patient.QueryAsync(() => bank.QueryAsync(state => state.Notes.Count)));
    }

    [Fact]
    public void Follow_yields_the_current_state_and_changes_and_throws_after_disposal() => SimulatedMember.Run(async member =>
    {
        using ReplicatedObject<Bank> bank = Open(member.Store), other = Open(member.Store);
        await using IAsyncEnumerator<int> notes = bank.FollowAsync(state => state.Notes.Count).GetAsyncEnumerator();
        Assert.True(await notes.MoveNextAsync());
        Assert.Equal(0, notes.Current);

        await other.ExecuteAsync(new Note("one"));
        await member.UntilAsync(async () => await notes.MoveNextAsync() && notes.Current == 1, "the change is told");
        bank.Dispose();

        await Assert.ThrowsAsync<RaftKvException>(async () => await notes.MoveNextAsync());
    });

    [Fact]
    public async Task Objects_with_a_common_name_prefix_are_independent_and_invalid_names_are_rejected()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.OpenObject<Bank, BankJson>("bank2").ExecuteAsync(new Note("other"));

        Assert.Equal(0, await Open(member.Store).QueryAsync(state => state.Notes.Count));
        Assert.Throws<ArgumentException>(() => member.Store.OpenObject<Bank, BankJson>("bank/e"));
        Assert.Throws<ArgumentException>(() => member.Store.OpenObject<Bank, BankJson>(""));
    }

    [Fact]
    public void A_foreign_key_stops_the_object_and_deleting_all_its_keys_resets_it() => SimulatedMember.Run(async member =>
    {
        using ReplicatedObject<Bank> bank = Open(member.Store);
        await bank.ExecuteAsync(new Note("one"));

        await member.Store.DeleteAsync(KeyRange.Prefix("raftkv/objects/bank/"));
        Assert.Equal(0, await bank.QueryAsync(state => state.Notes.Count));
        await member.PutAsync("raftkv/objects/bank/extra");

        RaftKvException stopped = await Assert.ThrowsAsync<RaftKvException>(async () => await bank.QueryAsync(_ => 0));
        Assert.Contains("'raftkv/objects/bank/extra' was written by a newer RaftKv, or is not part of", stopped.Message, StringComparison.Ordinal);
    });

    [Fact]
    public async Task A_custom_serializer_works_and_the_stored_format_is_unchanged()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Bank> bank = member.Store.OpenObject("bank", new NoteSerializer());
        await bank.ExecuteAsync(new Note("a"));
        await bank.SnapshotAsync();
        await bank.ExecuteAsync(new Note("b"));

        Assert.Equal("a b", await member.Store.OpenObject("bank", new NoteSerializer()).QueryAsync(state => string.Join(' ', state.Notes)));
        ObjectKeyLayout keys = new("bank");
        Assert.Equal("raftkv/objects/bank/e00000000001a000008000000000ff", Encoding.UTF8.GetString(keys.EntryKey(26, 255)));
        Assert.Equal("raftkv/objects/bank/s00000000001a00000002", Encoding.UTF8.GetString(keys.ChunkKey(26, 2)));
        Assert.Equal(
            "0101F8B4366501026162", Convert.ToHexString(new ObjectLogEntry { Commands = ["ab"u8.ToArray()] }.Encode("k"u8, isTransient: true).Span));
        Assert.Equal(
            "01006A71B8B6000500000000000000",
            Convert.ToHexString(new ObjectLogEntry { Commands = [], PreviousCheckpointRevision = 5 }.Encode("k"u8, isTransient: false).Span));
        Assert.Equal(
            "0100E556256005000000000000000300000000000000AC020107",
            Convert.ToHexString(new ObjectSnapshotHeader
            {
                CheckpointRevision = 5,
                EntryCount = 3,
                StateLength = 300,
                StateHash = new byte[] { 7 },
            }.Encode("k"u8).Span));
    }

    internal static ReplicatedObject<Bank> Open(KeyValueStore store) => store.OpenObject<Bank, BankJson>("bank");

    private sealed class NoteSerializer : IObjectSerializer<Bank>
    {
        public byte[] WriteState(Bank state) => Encoding.UTF8.GetBytes(string.Join('\n', state.Notes));

        public Bank ReadState(ReadOnlySpan<byte> bytes) => new() { Notes = [.. Encoding.UTF8.GetString(bytes).Split('\n')] };

        public byte[] WriteCommand(ICommand<Bank> command) => Encoding.UTF8.GetBytes(((Note)command).Text);

        public ICommand<Bank> ReadCommand(ReadOnlySpan<byte> bytes) => new Note(Encoding.UTF8.GetString(bytes));
    }
}
