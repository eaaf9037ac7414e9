using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Hosting;

namespace RaftKv.Client.Tests.Values;

/// <summary>Source: docs/using/json.md, names in another casing.</summary>
public sealed class CasingTests(Homes homes)
{
    private const string CamelCase = """{"item":"tea","cents":450,"colour":"green"}""";

    private static JsonTypeInfo<Sale> Type => ShopJson.Default.Sale;

    private static JsonTypeInfo<Sale> Strict { get; } = JsonSerializerOptions.Strict.GetTypeInfo<Sale>();

    [Theory, InlineData(Home.Embedded), InlineData(Home.Server)]
    public async Task Every_typed_read_finds_members_in_another_casing(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await store.PutAsync("casing/a", CamelCase);
        await using PrefixView<Sale> view = await store.OpenViewAsync("casing/", Type);

        Sale?[] reads =
        [
            await store.GetAsync("casing/a", Type), (await store.RangeAsync(KeyRange.Prefix("casing/"), Type)).Items[0].Value,
            await store.TransactAsync(async keys => await keys.GetAsync("casing/a", Type)), view.Current.Items["a"],
            await store.UpdateAsync("casing/a", Type, old => old),
        ];

        Assert.All(reads, read => Assert.Equal(new Sale("tea", 450), read));
    }

    [Theory, InlineData(Home.Embedded), InlineData(Home.Server)]
    public async Task A_queue_handler_gets_members_in_another_casing(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        TaskCompletionSource<Sale> handled = new(TaskCreationOptions.RunContinuationsAsynchronously);
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        new RaftKvBuilder(builder.Services.AddSingleton(store).AddSingleton(handled)).AddQueueHandler<Sale, SaleHandler>("casing-sales", Type);
        using IHost host = builder.Build();
        await store.Queues.EnqueueAsync("casing-sales", System.Text.Encoding.UTF8.GetBytes(CamelCase));

        await host.StartAsync();
        Sale sale = await handled.Task.WaitAsync(Until.WaitLimit);
        await host.StopAsync();

        Assert.Equal(new Sale("tea", 450), sale);
    }

    [Fact]
    public void Other_casings_are_found_in_nested_required_derived_and_extensible_types()
    {
        Customer customer = Read("""{"NAME":"a","lines":[{"sku":"x"}],"places":{"p":{"city":"c"}},"pet":{"$type":"dog","tricks":2}}""",
            ShopJson.Default.Customer);

        Assert.Equal(("a", "x", "c", 2), (customer.Name, customer.Lines![0].Sku, customer.Places!["p"].City, ((Dog)customer.Pet!).Tricks));
        Assert.Equal(new Sale("tea", 450), Read("""{"item":"tea","cents":450}""", Strict));
        Assert.Throws<JsonException>(() => Read("""{"Item":"tea","Cents":1,"Colour":"green"}""", Strict));
        Assert.Equal(3, Read("""{"unit_count":3}""", Type).UnitCount);
        Assert.Equal("tea", Read(CamelCase, ShopJson.Default.Demanding).Item);
        Assert.Equal(new Extensible("a"), Read("""{"name":"a"}""", LossJson.Default.Extensible));
    }

    [Fact]
    public void The_exact_name_wins_and_two_other_casings_are_an_error()
    {
        Assert.Equal(new Sale("tea", 0), Read("""{"Item":"tea","item":"other","_cents":1}""", Type));
        Assert.Matches("'key'.*'Item'.*casing", Assert.Throws<JsonException>(() => Read("""{"item":"a","ITEM":"b"}""", Type)).Message);
    }

    [Fact]
    public void A_contract_that_was_changed_by_hand_keeps_its_changes()
    {
        JsonSerializerOptions options = JsonSerializerOptions.Default;
        JsonTypeInfo<Sale> type = (JsonTypeInfo<Sale>)options.TypeInfoResolver!.GetTypeInfo(typeof(Sale), options)!;
        type.Properties[0].Name = "Product";

        Assert.Equal(new Sale("tea", 4), Read("""{"Product":"tea","cents":4}""", type));
    }

    private static T Read<T>(string json, JsonTypeInfo<T> type) => new KeyValue
    {
        Key = "key"u8.ToArray(), Value = System.Text.Encoding.UTF8.GetBytes(json), CreateRevision = 1, ModRevision = 1, Version = 1,
    }.ValueAs(type)!;

    internal sealed class SaleHandler(TaskCompletionSource<Sale> handled) : IQueueHandler<Sale>
    {
        public Task HandleAsync(QueueDelivery<Sale> delivery, CancellationToken cancellationToken)
        {
            handled.TrySetResult(delivery.Value);
            return Task.CompletedTask;
        }
    }
}
