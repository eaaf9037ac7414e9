using System.Net;
using System.Reflection;
using Microsoft.Extensions.Configuration;
using RaftKv.Hosting.Setup;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests;

/// <summary>What becomes of a configuration: the store's options, or sentences that name the keys.</summary>
public sealed class OptionsTests
{
    private const string Trio = "1=orders-0.orders:7001,2=orders-1.orders:7001,3=orders-2.orders:7001";

    [Fact]
    public void Every_store_option_is_also_a_hosting_option()
    {
        // The logger factory comes from the application's services.
        Assert.Equal([nameof(KeyValueStoreOptions.LoggerFactory)], Names(typeof(KeyValueStoreOptions)).Except(Names(typeof(RaftKvOptions))));
    }

    [Fact]
    public void AlsoListen_is_read_from_a_string_or_an_array()
    {
        IPEndPoint[] both = [new(IPAddress.Loopback, 7002), new(IPAddress.IPv6Loopback, 7003)];

        Assert.Equal(both, Setup(new() { ["AlsoListen"] = "localhost:7002, [::1]:7003" }).CreateOptions(null).AlsoListen);
        Assert.Equal(both, Setup(new() { ["AlsoListen:0"] = "127.0.0.1:7002", ["AlsoListen:1"] = "[::1]:7003" }).CreateOptions(null).AlsoListen);
    }

    [Fact]
    public void A_literal_tilde_path_is_accepted_only_for_a_data_directory_that_already_exists()
    {
        using TemporaryFolder root = new();
        Directory.CreateDirectory(Path.Combine(root.Path, "~", "data"));
        IReadOnlyList<string> Mistakes(RaftKvOptions options) => new StoreOptionsConverter(options, root.Path, "host").FindErrors();

        Assert.Empty(Mistakes(new() { DataDirectory = "~/data" }));
        Assert.Single(Mistakes(new() { DataDirectory = "~/other" }));
        Assert.Single(Mistakes(new() { Backup = new() { Folder = "~/data" } }));
    }

    [Theory]
    [InlineData(typeof(KeyValueStoreOptions), typeof(RaftNodeOptions))]
    [InlineData(typeof(RaftKvOptions), typeof(KeyValueStoreOptions))]
    [InlineData(typeof(HostedNodeOptions), typeof(RaftNodeOptions))]
    public void An_option_has_the_same_default_as_in_the_layer_below(Type upper, Type lower)
    {
        (object above, object below) = (Activator.CreateInstance(upper)!, Activator.CreateInstance(lower)!);

        Assert.All(Shared(upper, lower).Where(option => option.PropertyType.IsValueType),
            option => Assert.Equal(Value(option.Name, below), Value(option.Name, above)));
    }

    [Fact]
    public void Every_configured_option_reaches_the_store_and_the_node()
    {
        PropertyInfo[] options =
            [.. Shared(typeof(RaftKvOptions), typeof(KeyValueStoreOptions)).Where(one => OptionsReader.OptionNames.Contains(one.Name))];
        Assert.InRange(options.Length, 30, int.MaxValue);
        Assert.All(options, option =>
        {
            string text = Value(option.Name, new RaftKvOptions()) switch
            {
                bool usual => $"{!usual}",
                TimeSpan => "00:00:07",
                _ => option.PropertyType == typeof(string) ? Path.GetFullPath("/other") : "77",
            };

            KeyValueStoreOptions store = Setup(new() { [option.Name] = text }).CreateOptions(null);
            object node = typeof(KeyValueStoreOptions).GetMethod("ToNodeOptions", BindingFlags.NonPublic | BindingFlags.Instance)!
                .Invoke(store, [Type.Missing])!;

            Assert.Equal(text, $"{Value(option.Name, store)}");
            if (Names(typeof(RaftNodeOptions)).Contains(option.Name))
                Assert.Equal(text, $"{Value(option.Name, node)}");
        });
    }

    [Fact]
    public void Backup_and_restore_folders_are_relative_to_the_content_root_and_unset_if_empty()
    {
        KeyValueStoreOptions store = Setup(new()
        {
            ["backup:folder"] = "saved", ["Backup:Interval"] = "00:00:05",
            ["Restore:Folder"] = "/old", ["Restore:Time"] = "1970-01-01T01:00:00+01:00",
        }).CreateOptions(null);

        Assert.Equal(new BackupOptions { Folder = Path.GetFullPath("/app/saved"), Interval = TimeSpan.FromSeconds(5) }, store.Backup);
        Assert.Equal(new RestoreOptions { Folder = Path.GetFullPath("/old"), Time = DateTimeOffset.UnixEpoch }, store.Restore);
        Assert.Null(Setup(new() { ["Restore:Folder"] = "" }).CreateOptions(null).Restore);
    }

    [Fact]
    public void An_unconfigured_store_is_a_single_member()
    {
        KeyValueStoreOptions store = Setup([]).CreateOptions(null);

        Assert.Equal((new NodeId(1), null, 0), (store.NodeId, store.Listen, store.Members.Count));
        Assert.Equal(Path.GetFullPath("/app/data/raftkv-1"), store.DataDirectory);
    }

    [Fact]
    public void Replicas_with_one_configuration_derive_their_IDs_from_their_host_names()
    {
        KeyValueStoreOptions store = Setup(new() { ["Members"] = Trio }, hostName: "orders-1").CreateOptions(null);

        Assert.Equal((new NodeId(2), new IPEndPoint(IPAddress.Any, 7001)), (store.NodeId, store.Listen));
        Assert.Equal(new DnsEndPoint("orders-2.orders", 7001), store.Members[new NodeId(3)]);
    }

    [Theory]
    [InlineData("NodeId=two", "RaftKv:NodeId is 'two', but must be a whole number.")]
    [InlineData("Memebers=x", "RaftKv:Memebers is not a RaftKv option. Did you mean Members?")]
    [InlineData("Backup=saved", "RaftKv:Backup is 'saved', but must be a section; write RaftKv:Backup:Folder.")]
    [InlineData("Backup:Foldr=saved", "RaftKv:Backup:Foldr is not a RaftKv option. Did you mean Folder?")]
    [InlineData("Backup:EncryptionKey=a", "RaftKv:Backup:EncryptionKey is not a RaftKv option. Did you mean RaftKv:BackupEncryptionKey?")]
    [InlineData("Backup=/var/backups/orders-in-production", "RaftKv:Backup is '/var/backups/orders-in-production', but must be a section; "
        + "write RaftKv:Backup:Folder.")]
    [InlineData("Backup:Keep=2", "RaftKv:Backup needs either a Folder or a Target.")]
    [InlineData("Backup:Folder=saved Backup:Keep=0", "RaftKv:Backup:Keep is 0, but must be 1 or more.")]
    [InlineData("Restore:Folder=saved Restore:Time=12:00", "RaftKv:Restore:Time is '12:00', but must be a time with its zone, such as "
        + "2026-03-01T12:00:00Z or 2026-03-01T13:00:00+01:00.")]
    [InlineData("RequestTimeout=5", "RaftKv:RequestTimeout is '5', but must be a duration, such as 00:00:05, 5s, 24h or 7d.")]
    [InlineData("RequestTimeout=09:00:00", "RaftKv:RequestTimeout is 09:00:00, but must be at least RaftKv:TickInterval and at most one hour.")]
    [InlineData("Members=" + Trio, "RaftKv:NodeId is missing, and the host name elsewhere does not match exactly one member. "
        + "Set it to this replica's ID, one of 1, 2, 3.")]
    [InlineData("Members=" + Trio + " NodeId=4", "RaftKv:Members does not contain this node's own ID, 4.")]
    [InlineData("Members=orders-0:7001", "RaftKv:Members cannot be read: 'orders-0:7001' is not a valid member. Give its ID and its address, "
        + "such as 1=127.0.0.1:7001.")]
    [InlineData("Listen=db1.example:7001", "RaftKv:Listen is 'db1.example:7001', but must be an IP address of this machine with a port, "
        + "such as 0.0.0.0:7001.")]
    [InlineData("NodeId=4 JoinThrough=db1", "RaftKv:JoinThrough is 'db1', but must be an address with a port, such as 127.0.0.1:7001 or "
        + "db1.example:7001.")]
    [InlineData("CertificateFile=a.pem", "RaftKv:CertificateKeyFile and RaftKv:TrustedRootsFile is missing: TLS needs the certificate, its key and "
        + "the trusted roots.")]
    [InlineData("Backup:Folder=saved BackupEncryptionKey=", "RaftKv:BackupEncryptionKey is empty, so the backups would not be encrypted. "
        + "Give it a value, or remove it to save plain backups.")]
    public void Each_configuration_error_names_the_key_and_the_fix(string settings, string output)
    {
        Dictionary<string, string?> pairs = settings.Split(' ').Select(pair => pair.Split('=', 2))
            .ToDictionary(pair => pair[0], pair => (string?)pair[1]);

        Assert.Equal(output, Setup(pairs).FindErrors()[0]);
    }

    [Fact]
    public void Members_on_several_machines_are_refused_with_blank_credentials_unless_the_risk_is_named()
    {
        Dictionary<string, string?> settings = new()
        {
            ["Members"] = Trio, ["SharedSecret"] = "", ["PreviousSharedSecret"] = "", ["CertificateFile"] = "", ["CertificateKeyFile"] = "",
            ["TrustedRootsFile"] = "", ["AllowsUnauthenticatedMembers"] = "", ["BackupEncryptionKey"] = "",
        };

        Assert.Matches(
            "^RaftKv:Listen is 0.0.0.0:7001.* set RaftKv:SharedSecret .* set RaftKv:AllowsUnauthenticatedMembers",
            Assert.Single(Setup(settings, hostName: "orders-1").FindErrors()));
        settings["AllowsUnauthenticatedMembers"] = "true";
        Assert.Empty(Setup(settings, hostName: "orders-1").FindErrors());
    }

    [Theory]
    [InlineData("/run/secrets/raftkv/backup-encryption-key", true)]
    [InlineData("/Users/alice/Secrets/BackupEncryptionKey", true)]
    [InlineData("secrets/raftkv/backup-encryption-key.txt", true)]
    [InlineData(@"C:\ProgramData\Shop\Backup Encryption Key", true)]
    [InlineData("/k3Zq/8vTn1xWb0yLr5/HdC7mPa2uEj9sGf4oYi6QtA=", false)]
    [InlineData("//3Zq/8vTn1xWb0yLr5/HdC7mPa2uEj9", false)]
    public void A_path_is_refused_as_the_backup_key_but_base64_with_slashes_is_accepted(string key, bool isPath)
    {
        string output = string.Concat(Setup(new() { ["BackupEncryptionKey"] = key }).FindErrors());

        Assert.Equal(isPath, output.Contains("looks like the path of a file", StringComparison.Ordinal));
        Assert.DoesNotContain(key, output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08")]
    [InlineData("/k3Zq/8vTn1xWb0yLr5/HdC7mPa2uEj9/Gf4oYi6QtA=")]
    [InlineData("correct-horse-battery-staple-and-more")]
    public void A_secret_in_the_wrong_setting_is_not_printed(string secret)
    {
        foreach (string key in (string[])["Backup", "Backup:Keep", "Restore:Time", "NodeId", "RequestTimeout", "Listen", "JoinThrough", "Members"])
        {
            string output = string.Concat(Setup(new() { [key] = secret }).FindErrors());

            Assert.Contains("(not shown, as it may be a secret)", output, StringComparison.Ordinal);
            Assert.DoesNotContain(secret, output, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("-----BEGIN PRIVATE KEY-----\nMIGHAgEAMBMG/a.key")]
    [InlineData("LS0tLS1CRUdJTiBQUklWQVRF/IEtFWS0t")]
    public void A_key_that_is_given_instead_of_its_path_is_not_printed(string key)
    {
        Dictionary<string, string?> pairs = new() { ["CertificateFile"] = "a.crt", ["CertificateKeyFile"] = key, ["TrustedRootsFile"] = key };

        const string Hidden = " is not the path of an existing file. Write the file's path, not its content. The value is not shown, as it may be a "
            + "secret.";
        Assert.Equal(
            [
                "RaftKv:CertificateFile is 'a.crt', but that file does not exist or is not accessible.", $"RaftKv:CertificateKeyFile{Hidden}",
                $"RaftKv:TrustedRootsFile{Hidden}",
            ],
            Setup(pairs).FindErrors());
    }

    private static StoreOptionsConverter Setup(Dictionary<string, string?> settings, string hostName = "elsewhere")
    {
        IConfiguration configuration = new ConfigurationBuilder()
            .AddInMemoryCollection(settings.Select(pair => KeyValuePair.Create("RaftKv:" + pair.Key, pair.Value))).Build();
        RaftKvOptions options = new();
        OptionsReader.Read(configuration.GetSection("RaftKv"), options, static _ => false, configuration);
        return new StoreOptionsConverter(options, Path.GetFullPath("/app"), hostName);
    }

    private static IEnumerable<PropertyInfo> Shared(Type upper, Type lower) => Names(upper).Select(name => upper.GetProperty(name)!)
        .Where(option => lower.GetProperty(option.Name)?.PropertyType == option.PropertyType);

    private static object? Value(string name, object options) => options.GetType().GetProperty(name)!.GetValue(options);

    private static IEnumerable<string> Names(Type options) => options.GetProperties(BindingFlags.Public | BindingFlags.Instance)
        .Select(property => property.Name).Where(name => !name.EndsWith("Section", StringComparison.Ordinal));
}
