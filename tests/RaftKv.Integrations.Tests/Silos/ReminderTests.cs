using Microsoft.Extensions.DependencyInjection;

namespace RaftKv.Integrations.Tests.Silos;

/// <summary>Source: the documentation of Orleans' IReminderTable.</summary>
public abstract class ReminderTests(bool isRemote) : ProviderTests(isRemote)
{
    private static readonly GrainId Cart = GrainId.Create("cart", "ada");

    private IReminderTable Table => field ??= Silo().GetRequiredService<IReminderTable>();

    [Fact]
    public async Task Each_upsert_gives_a_new_etag_and_only_the_current_one_removes_the_reminder()
    {
        string first = (await Table.UpsertRow(Entry(Cart, "pay")))!;
        string second = (await Table.UpsertRow(Entry(Cart, "pay")))!;

        Assert.Equal(second, (await Table.ReadRow(Cart, "pay"))!.ETag);
        Assert.False(await Table.RemoveRow(Cart, "pay", first));
        Assert.True(await Table.RemoveRow(Cart, "pay", second));
        Assert.False(await Table.RemoveRow(Cart, "pay", second));
        Assert.False(await Table.RemoveRow(Cart, "pay", ""));
        Assert.Null(await Table.ReadRow(Cart, "pay"));
    }

    [Fact]
    public async Task A_range_excludes_its_beginning_includes_its_end_and_wraps_around()
    {
        GrainId[] grains = [.. Enumerable.Range(0, 40).Select(number => GrainId.Create("cart", $"{number}"))];
        await Task.WhenAll(grains.Select(grain => Table.UpsertRow(Entry(grain, "pay"))));
        uint[] hashes = [.. grains.Select(grain => grain.GetUniformHashCode()).Order()];
        uint[] bounds = [0, hashes[0], hashes[9] - 1, hashes[9], hashes[30], hashes[30] + 1, hashes[^1], uint.MaxValue];

        foreach ((uint begin, uint end) in bounds.SelectMany(begin => bounds.Select(end => (begin, end))))
        {
            Assert.Equal(
                hashes.Where(hash => begin < end ? hash > begin && hash <= end : hash > begin || hash <= end),
                (await Table.ReadRows(begin, end)).Reminders.Select(entry => entry.GrainId.GetUniformHashCode()).Order());
        }
    }

    [Fact]
    public async Task Grain_IDs_and_names_with_any_characters_round_trip_without_collisions()
    {
        string[] names = ["a", "a/b", "a%2Fb", "a b", "a+b", "\0\n", "ü😀", "A"];
        GrainId[] grains =
        [
            .. names.Select(key => GrainId.Create("t", key)), GrainId.Create("t/a", "b"),
            new(GrainType.Create("t"), new IdSpan([0xFF])), new(GrainType.Create("t"), new IdSpan([0xFE])),
        ];
        await Task.WhenAll(grains.SelectMany(grain => names.Select(name => Table.UpsertRow(Entry(grain, name)))));

        foreach (GrainId grain in grains)
        {
            Assert.Equal(
                names.Order(StringComparer.Ordinal).Select(name => Fields(Entry(grain, name))),
                (await Table.ReadRows(grain)).Reminders.OrderBy(entry => entry.ReminderName, StringComparer.Ordinal).Select(Fields));
        }
    }

    [Fact]
    public async Task Reminders_belong_to_the_service_and_outlive_a_cluster()
    {
        await Table.UpsertRow(Entry(Cart, "pay"));
        IReminderTable other = Silo(service: "shop2").GetRequiredService<IReminderTable>();

        Assert.Empty((await other.ReadRows(0, 0)).Reminders);
        await other.TestOnlyClearTable();
        Assert.Single((await Silo(cluster: "green").GetRequiredService<IReminderTable>().ReadRows(0, 0)).Reminders);
        await Table.TestOnlyClearTable();
        Assert.Empty(await Test.KeysAsync());
    }

    [Fact]
    public async Task A_reminder_is_stored_in_format_1()
    {
        await Table.UpsertRow(Entry(Cart, "pay now/é"));

        KeyValue pair = await Test.Member.EnumerateAsync(KeyRange.All).SingleAsync();
        Assert.Equal($"orleans/shop/reminders/{Cart.GetUniformHashCode():X8}/cart/ada/pay+now%2F%C3%A9", pair.KeyText);
        Assert.Equal("""{"startAt":"2030-01-01T12:00:00.0000001Z","period":"400.00:00:00"}""", pair.ValueText);
    }

    private static (GrainId, string, DateTime, TimeSpan) Fields(ReminderEntry entry) =>
        (entry.GrainId, entry.ReminderName, entry.StartAt, entry.Period);

    private static ReminderEntry Entry(GrainId grain, string name) => new()
    {
        GrainId = grain,
        ReminderName = name,
        StartAt = new DateTime(2030, 1, 1, 12, 0, 0, DateTimeKind.Utc).AddTicks(1),
        Period = TimeSpan.FromDays(400),
    };

    public sealed class Embedded() : ReminderTests(isRemote: false);

    public sealed class Remote() : ReminderTests(isRemote: true);
}
