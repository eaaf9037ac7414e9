using System.Globalization;
using System.Net;
using System.Text;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Serialization;
using Orleans.Storage;

namespace RaftKv.Released;

/// <summary>The Orleans providers over a store, without the rest of a silo.</summary>
internal sealed class Silo : ISiloBuilder, IDisposable
{
    public static readonly GrainId Cart = GrainId.Create("cart", "ada/é 1");

    private static readonly DateTime Noon = new(2030, 1, 1, 12, 0, 0, DateTimeKind.Utc);

    private readonly ServiceProvider _provider;

    public Silo(IKeyValueStore store)
    {
        this.UseRaftKvClustering().UseRaftKvReminderService().AddRaftKvGrainStorage("carts");
        _provider = Services.AddSerializer().AddSingleton<IGrainStorageSerializer, OrleansGrainStorageSerializer>().AddSingleton(store)
            .Configure<ClusterOptions>(options => (options.ServiceId, options.ClusterId) = ("the shop", "blue")).BuildServiceProvider();
    }

    public IServiceCollection Services { get; } = new ServiceCollection();

    public IConfiguration Configuration { get; } = new ConfigurationBuilder().Build();

    public IMembershipTable Members => _provider.GetRequiredService<IMembershipTable>();

    public IReminderTable Reminders => _provider.GetRequiredService<IReminderTable>();

    public IGrainStorage Storage => _provider.GetRequiredKeyedService<IGrainStorage>("carts");

    /// <summary>Stores two silos, one with a heartbeat and one that is suspected, a reminder and a grain's state.</summary>
    public async Task FillAsync()
    {
        MembershipEntry active = Entry(IPAddress.Loopback, SiloStatus.Active);
        MembershipEntry dead = Entry(IPAddress.IPv6Loopback, SiloStatus.Dead);
        dead.AddSuspector(active.SiloAddress, Noon.AddMinutes(1));
        foreach (MembershipEntry entry in (MembershipEntry[])[active, dead])
            await Members.InsertRowAsync(entry, (await Members.ReadAllAsync()).Version.Next());
        active.IAmAliveTime = Noon.AddMinutes(5);
        await Members.UpdateIAmAliveAsync(active);
        await Reminders.UpsertRow(new ReminderEntry { GrainId = Cart, ReminderName = "pay", StartAt = Noon, Period = TimeSpan.FromHours(25) });
        await Storage.WriteStateAsync("items", Cart, new GrainState<List<string>>(["tea", "milk"]));
    }

    public async Task<GrainState<List<string>>> ReadCartAsync()
    {
        GrainState<List<string>> cart = new([]);
        await Storage.ReadStateAsync("items", Cart, cart);
        return cart;
    }

    /// <summary>All rows with their ETags, as the providers read them.</summary>
    public async Task<string> DescribeAsync()
    {
        MembershipTableData table = await Members.ReadAllAsync();
        StringBuilder text = new($"table {table.Version.Version}, ETag {table.Version.VersionEtag}\n");
        foreach ((MembershipEntry silo, string etag) in table.Members.OrderBy(row => row.Item1.Status))
        {
            string votes = string.Join(' ', (silo.SuspectTimes ?? []).Select(vote => $"{vote.Item1.ToParsableString()} {vote.Item2:O}"));
            text.Append(CultureInfo.InvariantCulture, $"silo {silo.SiloAddress.ToParsableString()} {silo.Status} {silo.SiloName} {silo.HostName} ")
                .Append(CultureInfo.InvariantCulture, $"{silo.ProxyPort} {silo.StartTime:O} {silo.IAmAliveTime:O} [{votes}], ETag {etag}\n");
        }

        foreach (ReminderEntry row in (await Reminders.ReadRows(0, 0)).Reminders)
            text.Append(CultureInfo.InvariantCulture, $"reminder {row.GrainId} {row.ReminderName} {row.StartAt:O} {row.Period}, ETag {row.ETag}\n");
        GrainState<List<string>> cart = await ReadCartAsync();
        return text.Append(CultureInfo.InvariantCulture, $"state {string.Join(' ', cart.State!)}, ETag {cart.ETag}\n").ToString();
    }

    public void Dispose() => _provider.Dispose();

    private static MembershipEntry Entry(IPAddress address, SiloStatus status) => new()
    {
        SiloAddress = SiloAddress.New(address, 11111, 7),
        Status = status,
        SiloName = "orders",
        HostName = "host",
        ProxyPort = 30000,
        StartTime = Noon,
        IAmAliveTime = Noon,
    };
}
