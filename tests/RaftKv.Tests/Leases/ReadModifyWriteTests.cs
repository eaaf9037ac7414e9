using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Leases;

/// <summary>A write that is computed from a key's value keeps the key's expiry.</summary>
public sealed class ReadModifyWriteTests
{
    private static readonly PutOptions Hour = new() { TimeToLive = TimeSpan.FromHours(1) };

    [Fact]
    public async Task A_counter_keeps_the_expiry_of_its_key()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.PutAsync("hits", "0", Hour);
        long lease = (await member.Store.GetAsync("hits"))!.Lease;

        Assert.Equal(1, await member.Store.Counters.AddAsync("hits"));

        Assert.Equal(lease, (await member.Store.GetAsync("hits"))!.Lease);
    }

    [Fact]
    public async Task An_optimistic_transaction_retries_with_a_new_expiry_if_its_key_expires_before_commit()
    {
        await using OneMember member = await OneMember.OpenAsync();
        long lease = (await member.Store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
        await member.Store.PutAsync("hits", "1", new PutOptions { Lease = lease });

        await member.Store.TransactAsync(async transaction =>
        {
            bool isNew = await transaction.GetAsync("hits") is null;
            if (!isNew)
                await member.Store.Leases.RevokeAsync(lease);
            transaction.Put("hits", isNew ? "1" : "2", isNew ? Hour : null);
        });

        KeyValue pair = (await member.Store.GetAsync("hits"))!;
        Assert.Equal(("1", true), (pair.ValueText, pair.Lease != 0));
    }

    [Theory]
    [InlineData("get put", true)]
    [InlineData("get put put", true)]
    [InlineData("get put-permanent", false)]
    [InlineData("get put-permanent put", false)]
    [InlineData("get delete put", false)]
    [InlineData("put", false)]
    [InlineData("put-expiring get put", true)]
    [InlineData("put-expiring put", false)]
    public async Task An_optimistic_put_without_options_keeps_the_expiry_of_a_key_that_was_read(string steps, bool expires)
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.PutAsync("k", "old", Hour);

        await member.Store.TransactAsync(async transaction =>
        {
            foreach (string step in steps.Split(' '))
            {
                if (step == "get")
                    await transaction.GetAsync("k");
                else if (step == "delete")
                    transaction.Delete("k");
                else
                    transaction.Put("k", "new", step == "put" ? null : step == "put-expiring" ? Hour : new PutOptions());
            }
        });

        KeyValue pair = (await member.Store.GetAsync("k"))!;
        Assert.Equal(("new", expires), (pair.ValueText, pair.Lease != 0));
    }
}
