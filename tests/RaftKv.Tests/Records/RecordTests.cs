using System.Text;
using RaftKv.Records;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Records;

/// <summary>Records beside the keys, as <see cref="StoreRecords"/> promises them.</summary>
public sealed class RecordTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Records_change_atomically_and_create_no_revision()
    {
        await using OneMember member = await OneMember.OpenAsync();
        StoreRecords records = member.Store.Records;

        long? first = await records.ChangeAsync([Put("user/a", "1", 0), Put("user/b", "2", 0), Put("role/x", "3")], Cancel);
        long? refused = await records.ChangeAsync([Put("user/a", "9", first), Put("user/b", "9", 0)], Cancel);
        long? second = await records.ChangeAsync([Put("user/a", "4", first), new RecordChange { Name = "user/b", IsDeletion = true }], Cancel);

        Assert.Null(refused);
        Assert.True(second > first);
        StoreRecord user = Assert.Single(await records.ListAsync("user/", cancellationToken: Cancel));
        Assert.Equal(("user/a", "4", second), (user.Name, Encoding.UTF8.GetString(user.Value.Span), user.Version));
        Assert.Equal(first, (await records.GetAsync("role/x", serializable: true, Cancel))!.Version);
        Assert.Null(await records.GetAsync("user/b", cancellationToken: Cancel));
        Assert.Equal(1, member.Store.Status.Revision);
    }

    [Fact]
    public void The_generation_increases_with_record_changes_but_not_with_key_changes() => SimulatedMember.Run(async member =>
    {
        StoreRecords records = member.Store.Records;
        long before = records.Generation;

        await member.PutAsync(["key"]);
        Assert.Equal(before, records.Generation);
        await records.ChangeAsync([Put("a", "1")], Cancel);
        Assert.True(records.Generation > before);
    });

    [Fact]
    public async Task Records_survive_a_restart()
    {
        OneMember member = await OneMember.OpenAsync();
        await member.Store.Records.ChangeAsync([Put("a", "1")], Cancel);
        await member.DisposeAsync();

        await using OneMember again = await OneMember.OpenAsync(member.Disk);

        Assert.NotNull(await again.Store.Records.GetAsync("a", cancellationToken: Cancel));
    }

    [Fact]
    public async Task An_invalid_record_change_is_rejected_before_it_is_sent()
    {
        await using OneMember member = await OneMember.OpenAsync();

        Assert.Equal(RequestError.KeyEmpty, await InvalidAsync(Put("", "1")));
        Assert.Equal(RequestError.KeyTooLong, await InvalidAsync(Put(new string('ä', 61), "1")));
        Assert.Equal(RequestError.DuplicateKey, await InvalidAsync(Put("a", "1"), Put("a", "2")));

        async Task<RequestError> InvalidAsync(params RecordChange[] changes) =>
            (await Assert.ThrowsAsync<InvalidRequestException>(() => member.Store.Records.ChangeAsync(changes, Cancel).AsTask())).Error;
    }

    private static RecordChange Put(string name, string value, long? version = null) =>
        new() { Name = name, Value = Encoding.UTF8.GetBytes(value), Version = version };
}
