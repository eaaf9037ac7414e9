using System.Text.Json;
using System.Text.Json.Serialization;
using RaftKv.Coordination;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests;

/// <summary>Values as JSON.</summary>
public sealed partial class JsonTests
{
    [Fact]
    public async Task Values_round_trip_through_source_generated_JSON_contexts()
    {
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;

        PutResult put = await store.PutAsync("order/1", new Order("tea", 2), OrderContext.Default.Order);
        TransactionResult swapped = await store.TransactAsync(Transaction
            .When(Compare.ModRevision("order/1").Equal(put.Revision))
            .Then(Operation.Put("order/1", new Order("tea", 3), OrderContext.Default.Order)));

        KeyValue pair = (await store.GetAsync("order/1"))!;
        Assert.True(swapped.Succeeded);
        Assert.Equal(new Order("tea", 3), pair.ValueAs(OrderContext.Default.Order));
        Assert.Equal("""{"Name":"tea","Count":3}""", pair.ValueText);
    }

    [Fact]
    public async Task Invalid_JSON_throws_an_exception_that_names_the_key()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.PutAsync("order/1", "tea");

        KeyValue pair = (await member.Store.GetAsync("order/1"))!;
        JsonException wrong = Assert.Throws<JsonException>(() => pair.ValueAs(OrderContext.Default.Order));

        Assert.Contains("'order/1'", wrong.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("the-marker", "is not valid JSON (line 1, byte 2)")]
    [InlineData("""{"Name":"marker","Count":"marker"}""", "does not fit that type at the property 'Count' (line 1, byte 34)")]
    [InlineData("""{"marker":[nil-marker]}""", "is not valid JSON")]
    public async Task The_exception_for_an_unreadable_value_says_where_the_fault_is_and_holds_no_part_of_the_value(string value, string fault)
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.PutAsync("order/1", value);

        KeyValue pair = (await member.Store.GetAsync("order/1"))!;
        JsonException wrong = Assert.Throws<JsonException>(() => pair.ValueAs(OrderContext.Default.Order));

        Assert.DoesNotContain("marker", $"{wrong}", StringComparison.Ordinal);
        Assert.Contains(fault, wrong.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_lock_key_among_records_throws_an_exception_that_names_the_key_and_the_lock() => SimulatedMember.Run(async member =>
    {
        await using LockHandle held = await member.Store.Locks.AcquireAsync("tenants/7");
        KeyValue pair = Assert.Single((await member.Store.RangeAsync(KeyRange.Prefix("tenants/"))).Items);

        JsonException wrong = Assert.Throws<JsonException>(() => pair.ValueAs(OrderContext.Default.Order));

        Assert.Matches($"'{pair.KeyText}'.* lock.* 'tenants/7'.*locks/", wrong.Message);
    });

    internal sealed record Order(string Name, int Count);

    [JsonSerializable(typeof(Order))]
    internal sealed partial class OrderContext : JsonSerializerContext;
}
