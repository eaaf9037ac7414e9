using System.Globalization;
using System.Net;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Client;
using RaftKv.Hosting.Setup;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests.Spellings;

/// <summary>Every setting, through every source, in the spellings that people use for its type.</summary>
public sealed class SpellingTests
{
    private static readonly string[] BadAddresses =
        ["7001:7001", "7001", "db1", "http://a:7001", "10.0.1:7001", "010.0.0.1:7001", "10.0.0.256:7001", "*:7001", "${HOST}:7001", "a:70001"];

    // "text => value" is accepted with that value. A text alone is refused with a message that names the setting and the text.
    private static readonly Dictionary<Kind, string[]> Table = new()
    {
        [Kind.Text] = ["plain => plain", "007 => 007", "no => no", "a=b => a=b"],
        [Kind.Switch] = ["true => True", "FALSE => False", "1 => True", "0 => False", "yes => True", "off => False", "maybe"],
        [Kind.BoundSwitch] = ["true => True", "FALSE => False", "1", "yes", "maybe"],
        [Kind.Number] = ["7 => 7", "007 => 7", "1.5", "1,000", "5s", "seven", "99999999999999999999"],
        [Kind.Size] =
        [
            "67108864 => 67108864", "64MiB => 67108864", "64Mi => 67108864", "1.5 GiB => 1610612736", "64MB", "64M", "1,000", "99999999999TiB",
        ],
        [Kind.Duration] =
        [
            "00:00:05 => 00:00:05", "0:0:5 => 00:00:05", "00:00:00.250 => 00:00:00.2500000", "23:59:59 => 23:59:59", "24:00:00 => 1.00:00:00",
            "168:00:00 => 7.00:00:00", "00:90:00 => 01:30:00", "1.12:00:00 => 1.12:00:00", "7:00:00:00 => 7.00:00:00", "01:30 => 01:30:00",
            "5s => 00:00:05", "250ms => 00:00:00.2500000", "1h30m => 01:30:00", "1.5h => 01:30:00", "7d => 7.00:00:00", "0 => 00:00:00",
            "5", "1.5", "24:00", "1M", "PT5S", "1 day", "999999999999d",
        ],
        [Kind.Time] =
        [
            "2026-03-01T12:00:00Z => 2026-03-01 12:00:00Z", "2026-03-01T13:00:00.000+01:00 => 2026-03-01 12:00:00Z",
            "2026-03-01 12:00Z => 2026-03-01 12:00:00Z", "2026-03-01T12:00:00", "2026-03-01", "01/03/2026 12:00",
        ],
        [Kind.Folder] =
        [
            "backups => backups", "/mnt/a b => /mnt/a b", "./~/backups => ./~/backups", "copy-12:00 => copy-12:00",
            "gs://bucket/orders", "file:///mnt/a", "nfs1:/export", "me@host:backups", "~/backups", "$HOME/backups", "${HOME}/a", "%APPDATA%/a",
            .. OperatingSystem.IsWindows() ? [] : (string[])[@"D:\backups", @"\\nas\share"],
        ],
        [Kind.ListenAddress] = ["127.0.0.1:7001 => 127.0.0.1:7001", "0.0.0.0:7001 => 0.0.0.0:7001", "[::]:7001 => [::]:7001", .. BadAddresses],
        [Kind.Address] =
        [
            "10.0.0.1:7001 => 10.0.0.1:7001", "db_1.example:7001 => db_1.example:7001", "[fd00::1]:7001 => [fd00::1]:7001",
            "0.0.0.0:7001", "[::]:7001", "db1:0", .. BadAddresses,
        ],
        [Kind.Members] = ["1=a:7001,2=10.0.0.2:7001 => 1=a:7001,2=10.0.0.2:7001", "a:7001", .. BadAddresses.Select(address => $"1={address}")],
        [Kind.EndPoints] = ["a:2379,https://b => a:2379,https://b", "10.0.0.1 => 10.0.0.1", "2379", "2379:2379", "tcp://a:2379", "a:2379/v3"],
        [Kind.GoSwitch] = ["true => True", "False => False", "1 => True", "0 => False", "maybe"],
        [Kind.GoNumber] = ["7 => 7", "8589934592 => 8589934592", "0x10 => 16", "1_000 => 1000", "-1 => -1", "8GB", "5s", "1.5", "1,000"],
        [Kind.GoDuration] = ["5s => 00:00:05", "1h30m => 01:30:00", "24h => 1.00:00:00", "0 => 00:00:00", "24:00:00", "7d", "five"],
        [Kind.Urls] = ["http://a:1 => http://a:1", "https://b:2/, http://a:1 => http://a:1,https://b:2", "a:2379", "http://a", "http://a:1/v3"],
        [Kind.Choice] = ["perhaps"],
    };

    [Long, Slow]
    [Fact]
    public void Every_spelling_of_every_setting_from_every_source_is_parsed_or_rejected_with_a_message()
    {
        using TemporaryFolder folder = new();
        Setting[] settings = [.. AllSettings.Find(folder.Path)];
        string?[] results =
        [
            .. from setting in settings
               from source in setting.Sources
               from spelling in Table[setting.Kind]
               select Check(setting, source, spelling.Split(" => ")),
        ];

        TestContext.Current.TestOutputHelper!.WriteLine($"{settings.Length} settings, {results.Length} cases");
        Assert.Equal(Enum.GetValues<Kind>(), settings.Select(setting => setting.Kind).Distinct().Order());
        Assert.True(results.All(wrong => wrong is null), string.Join('\n', results.OfType<string>()));
    }

    [Theory]
    [InlineData("Peers", """["a:1", "b:2"]""", "a:1,b:2", "0", "c:3", "c:3")]
    [InlineData("Members", """{"1": "a:1", "2": "b:2"}""", "1=a:1,2=b:2", "1", "c:3", "1=c:3")]
    public void The_later_source_wins_whether_a_list_is_a_string_or_has_entries(
        string name, string entries, string entriesAsText, string index, string entry, string text)
    {
        string key = $"RaftKv:{name}";
        IConfigurationBuilder File(IConfigurationBuilder builder) => builder.AddJson($$$"""{"RaftKv": {"{{{name}}}": {{{entries}}} }}""");
        void Expect(string expected, IConfigurationBuilder builder)
        {
            IConfigurationRoot root = builder.Build();
            IConfigurationSection section = root.GetSection("RaftKv");
            RaftKvOptions hosted = new();
            OptionsReader.Read(section, hosted, static _ => false, root);
            Assert.All(
                (object[])[hosted, section.Get<KeyValueStoreOptions>()!, section.Get<RaftNodeOptions>()!],
                options => Assert.Equal(expected, Show(AllSettings.ValueOf(options, name))));
        }

        foreach (string source in Sources.Names)
        {
            Expect(text, File(new ConfigurationBuilder()).Add(source, key, text));
            Expect(text, new ConfigurationBuilder().AddConfiguration(File(new ConfigurationBuilder()).Add(source, key, text).Build()));
            Expect(entriesAsText, File(new ConfigurationBuilder().Add(source, key, text)));
            Expect(text, new ConfigurationBuilder().Add(source, key, entriesAsText).Add(source, $"{key}:{index}", entry));
        }
    }

    [Fact]
    public void A_list_set_as_both_a_string_and_entries_in_one_source_is_rejected()
    {
        RaftKvOptions options = new();
        IConfiguration both = new ConfigurationBuilder().AddCommandLine(["--RaftKv:Peers=a:1", "--RaftKv:Peers:0=b:2"]).Build();

        OptionsReader.Read(both.GetSection("RaftKv"), options, static _ => false, both);

        Assert.Equal(["RaftKv:Peers is set both as a string and as a list of entries. Remove one of them."], options.ParseErrors);
    }

    [Fact]
    public async Task A_clients_endpoints_can_be_an_array_and_its_unused_settings_can_be_empty()
    {
        RaftKvClientOptions? read = null;
        IConfiguration configuration = new ConfigurationBuilder()
            .AddJson("""{"RaftKv": {"Client": {"EndPoints": ["a:1", "b:2"], "User": "", "Password": "", "TrustedCaFile": ""}}}""").Build();
        await using ServiceProvider services =
            new ServiceCollection().AddSingleton(configuration).AddRaftKvClient(options => read = options).BuildServiceProvider();

        services.GetRequiredService<RaftKvClient>();

        Assert.Equal(("a:1,b:2", null, null), (read!.EndPoints, read.User, read.Password));
    }

    [Theory]
    [InlineData("1=0.0.0.0:7001,2=b:7001", true)]
    [InlineData("1=0.0.0.0:7001,2=127.0.0.1:7002", false)]
    public void A_wildcard_member_address_is_rejected_if_the_members_are_on_several_machines(string members, bool isRefused) => Assert.Equal(
        isRefused,
        new StoreOptionsConverter(
            new RaftKvOptions { NodeId = 1, Members = members, AllowsUnauthenticatedMembers = true }, Path.GetFullPath("/absent"), "host")
            .FindErrors().Count > 0);

    // Messages about a value's range, a missing file or other settings are not this test's subject.
    private static string? Check(Setting setting, string source, string[] spelling)
    {
        (object? value, string messages) = setting.Read(source, spelling[0]);
        bool isQuoted = messages.Split('\n').Any(message => message.Contains(setting.Name, StringComparison.Ordinal)
            && ((string[])["'", "\""]).Any(quote => message.Contains(quote + spelling[0] + quote, StringComparison.Ordinal)));
        bool isRefused = isQuoted || messages.Contains($"{setting.Name} is {spelling[0]}, but must be an address", StringComparison.Ordinal)
            || messages.Contains($"{setting.Name} is {spelling[0]}, but must be the address", StringComparison.Ordinal);
        bool isRight = spelling is [_, var expected] ? Show(value) == expected && (!isRefused || setting.Kind == Kind.Text) : isRefused;
        return isRight ? null : $"{setting.Reader}, {source}: {setting.Name}={spelling[0]} gives '{Show(value)}' and says: {messages}";
    }

    private static string Show(object? value) => value switch
    {
        EndPoint address => MemberEndPoint.Format(address),
        DateTimeOffset time => time.ToString("u", CultureInfo.InvariantCulture),
        IReadOnlyDictionary<NodeId, EndPoint> members => string.Join(',', members.Select(member => $"{member.Key}={Show(member.Value)}")),
        _ => FormattableString.Invariant($"{value}"),
    };
}
