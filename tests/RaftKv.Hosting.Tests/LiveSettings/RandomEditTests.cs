using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Raft;
using Section = System.Collections.Generic.SortedDictionary<string, string>;

namespace RaftKv.Hosting.Tests.LiveSettings;

/// <summary>Random valid and invalid edits, restarts and compactions, compared with a model and with a replica that never stops.</summary>
public sealed class RandomEditTests
{
    private static readonly string[] Sections = ["Smtp", "Pool", "App/Tenants/a", "App/Tenants/b", "App/Tenants/c"];

    [Long, Slow]
    [Fact]
    public async Task A_bad_section_costs_no_other_and_a_new_replica_has_a_valid_state_if_a_running_one_has()
    {
        for (int round = 0; round < Seeds.Rounds(10); round++)
            await RunAsync(Seeds.First + (ulong)round);
    }

    private static async Task RunAsync(ulong seed)
    {
        SplittableRandom random = new(seed);
        bool needsName = random.Chance(0.5);
        bool namesFailures = random.Chance(0.5);
        void Add(HostApplicationBuilder builder) => AddOptions(builder.Services, needsName, namesFailures);
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await SettingsReplica.WriteAsync(store, "App/Name=shop");
        await using SettingsReplica running = await SettingsReplica.StartAsync(store, Add);
        Dictionary<string, Section> model = Sections.ToDictionary(static name => name, static _ => new Section(StringComparer.Ordinal));
        // The sections whose last valid state was compacted, or that were deleted whole since then.
        HashSet<string> unrecoverable = [];
        string story = $"RAFTKV_FROM={seed}:";
        for (int step = 0; step < 30; step++)
        {
            string edits = "";
            for (int left = random.Range(1, 5); left > 0; left--)
            {
                edits += $" {Edit(random, model)}";
                unrecoverable.UnionWith(Sections.Where(name => model[name].Count == 0));
                unrecoverable.RemoveWhere(name => IsValid(name, model[name]));
            }
            story += $"{edits} |";
            await running.EditAsync(edits);
            if (random.Chance(0.04))
            {
                story += " !";
                await SettingsReplica.WriteAsync(store, "!");
                unrecoverable.UnionWith(Sections.Where(name => !IsValid(name, model[name])));
            }
            await using SettingsReplica started = await SettingsReplica.StartAsync(store, Add);
            foreach ((string name, Section stored) in model)
            {
                Section old = Read(running, name);
                Section fresh = Read(started, name);
                string what = $"{name} is {string.Concat(old)} on the running replica and {string.Concat(fresh)} on a new one. {story}";
                Assert.True(name == "Smtp" || (IsValid(name, old) && IsValid(name, fresh)), what);
                Assert.True(stored.Count > 0 || fresh.Count == 0, what);
                if (IsValid(name, stored))
                    Assert.True(stored.SequenceEqual(old) && stored.SequenceEqual(fresh), what);
                else if (!unrecoverable.Contains(name) && old.Count > 0 && IsValid(name, old))
                    Assert.True(IsValid(name, fresh) && (fresh.Count > 0 || name == "Pool"), what);
            }
        }
    }

    private static void AddOptions(IServiceCollection services, bool needsName, bool namesFailures)
    {
        services.AddOptions<AppOptions>().BindConfiguration("App", static binder => binder.ErrorOnUnknownConfiguration = true)
            .Validate(app => app.IsValid() && (!needsName || app.Name is not null));
        services.AddOptions<PoolOptions>().BindConfiguration("Pool").Validate(static pool => pool.Min <= pool.Max);
        OptionsBuilder<SmtpOptions> smtp = services.AddOptions<SmtpOptions>().BindConfiguration("Smtp");
        if (namesFailures)
            smtp.ValidateDataAnnotations().Validate(static options => options.User is not null);
        else
            smtp.Validate(static options => options is { Host: not null, User: not null, Port: > 0 });
    }

    // Returns one transaction on one section.
    private static string Edit(SplittableRandom random, Dictionary<string, Section> model)
    {
        string name = Sections[random.Next(Sections.Length)];
        string[] keys = name switch { "Smtp" => ["Host", "Port", "User"], "Pool" => ["Min", "Max"], _ => ["Plan", "Region", "Seats", "Limit"] };
        double deleteChance = random.Chance(0.1) ? 1 : 0.1;
        List<string> edits = [];
        foreach (string key in random.Chance(0.2) ? keys : [keys[random.Next(keys.Length)]])
        {
            if (random.Chance(deleteChance))
            {
                model[name].Remove(key);
                edits.Add($"{name}/{key}");
                continue;
            }
            model[name][key] = random.Next(6) switch { 0 => "x", 1 => "-", _ => "" } + random.Range(1, 30);
            edits.Add($"{name}/{key}={model[name][key]}");
        }
        return string.Join(',', edits);
    }

    private static Section Read(SettingsReplica replica, string name) => new(
        replica.Configuration.GetSection(name.Replace('/', ':')).GetChildren().ToDictionary(static child => child.Key, static child => child.Value!),
        StringComparer.Ordinal);

    private static bool IsValid(string name, Section values)
    {
        return name switch
        {
            "Smtp" => values.ContainsKey("Host") && values.ContainsKey("User") && Number("Port", 25) > 0,
            "Pool" => Number("Min", 0) <= Number("Max", 10),
            _ => values.Count == 0
                || (values.ContainsKey("Plan") && values.ContainsKey("Region") && Number("Seats", 0) > 0 && Number("Limit", 0) >= 0),
        };

        int? Number(string key, int ifMissing) =>
            !values.TryGetValue(key, out string? text) ? ifMissing : int.TryParse(text, out int number) ? number : null;
    }
}
