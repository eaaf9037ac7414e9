using System.Net;
using System.Reflection;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Cli.Settings;
using RaftKv.Client;
using RaftKv.Hosting.Setup;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Hosting.Tests.Spellings;

/// <summary>Finds every setting, in the options classes by reflection and in the server's table of flags.</summary>
internal static class AllSettings
{
    public const string Host = "AddRaftKv";
    public const string Client = "AddRaftKvClient";
    public const string Server = "raftkv serve";

    /// <param name="scratch">A folder for the server's configuration files.</param>
    public static IEnumerable<Setting> Find(string scratch) =>
    [
        .. Options(typeof(RaftKvOptions)).Select(option => Of(Host, option, ReadHosted)),
        .. Options(typeof(RaftKvClientOptions)).Select(option => Of(Client, option, ReadClient)),
        .. Options(typeof(RaftKvClientOptions)).Where(option => option.Key != nameof(RaftKvClientOptions.EndPoints)).Select(InConnectionString),
        .. Bound<KeyValueStoreOptions>(options => options.FindMistakes()),
        .. Bound<RaftNodeOptions>(options => options.FindMistakes()),
        .. FlagTable.FlagsByName.Where(flag => flag.Value.Kind != FlagKind.Ignored && flag.Key != "config-file").Select(flag => new Setting(
            Server, flag.Key, KindOf(flag.Value), ["command line", "environment", "YAML", "JSON"],
            (source, text) => ReadFlag(flag.Key, source, text, scratch))),
    ];

    /// <summary>The options that are not objects of the program, with the keys of nested ones such as <c>Backup:Folder</c>.</summary>
    public static IEnumerable<(string Key, Type Type)> Options(Type options) => Properties(options)
        .Where(option => !IsCodeOnly(option.PropertyType))
        .SelectMany(option => option.PropertyType.Name.EndsWith("Options", StringComparison.Ordinal)
            ? Options(option.PropertyType).Select(inner => ($"{option.Name}:{inner.Key}", inner.Type))
            : [(option.Name, Nullable.GetUnderlyingType(option.PropertyType) ?? option.PropertyType)]);

    public static IEnumerable<PropertyInfo> Properties(Type options) => options.GetProperties(BindingFlags.Public | BindingFlags.Instance)
        .Where(option => option.CanWrite && option.PropertyType != typeof(IConfigurationSection));

    public static object? ValueOf(object? options, string key) =>
        key.Split(':').Aggregate(options, (owner, name) => owner?.GetType().GetProperty(name)!.GetValue(owner));

    private static bool IsCodeOnly(Type type) => type != typeof(EndPoint) && type != typeof(IReadOnlyDictionary<NodeId, EndPoint>)
        && (type.IsAbstract || type.IsAssignableTo(typeof(Delegate)) || type.IsAssignableTo(typeof(IDisposable)));

    private static Kind KindOf(string key, Type type) => (key, type.Name) switch
    {
        ("Listen" or "AlsoListen", _) => Kind.ListenAddress,
        ("Address" or "JoinThrough" or "Peers", _) => Kind.Address,
        ("Members", _) => Kind.Members,
        ("EndPoints", _) => Kind.EndPoints,
        (_, nameof(String)) when key.EndsWith("Directory", StringComparison.Ordinal) || key.EndsWith("Folder", StringComparison.Ordinal) =>
            Kind.Folder,
        (_, nameof(String)) => Kind.Text,
        (_, nameof(Boolean)) => Kind.Switch,
        (_, nameof(Int32) or nameof(Int64) or nameof(NodeId)) => key.Contains("Bytes", StringComparison.Ordinal) ? Kind.Size : Kind.Number,
        (_, nameof(TimeSpan)) => Kind.Duration,
        (_, nameof(DateTimeOffset)) => Kind.Time,
        _ => throw new NotSupportedException($"{key} is a {type.Name}. Add the spellings of that type."),
    };

    private static Kind KindOf(FlagDefinition flag) => flag.Kind switch
    {
        FlagKind.Text when flag.Name.EndsWith("-dir", StringComparison.Ordinal) || flag.Name.EndsWith("-folder", StringComparison.Ordinal) =>
            Kind.Folder,
        FlagKind.Text => Kind.Text,
        FlagKind.Switch => Kind.GoSwitch,
        FlagKind.Number => Kind.GoNumber,
        FlagKind.Duration => Kind.GoDuration,
        FlagKind.Urls => Kind.Urls,
        FlagKind.Choice => Kind.Choice,
        _ => throw new NotSupportedException($"{flag.Name} is a {flag.Kind}. Add the spellings of that type."),
    };

    private static Setting Of(string reader, (string Key, Type Type) option, Func<string, string, string, (object?, string)> read) =>
        new(reader, option.Key, KindOf(option.Key, option.Type), Sources.Names, (source, text) => read(option.Key, source, text));

    private static (object?, string) ReadHosted(string key, string source, string text)
    {
        RaftKvOptions options = new() { NodeId = key == nameof(RaftKvOptions.NodeId) ? 0 : 1 };
        IConfiguration configuration = Sources.With(source, $"RaftKv:{key}", text);
        OptionsReader.Read(configuration.GetSection("RaftKv"), options, static _ => false, configuration);
        return (ValueOf(options, key), string.Join('\n', new StoreOptionsConverter(options, Path.GetFullPath("/absent"), "host").FindErrors()));
    }

    private static IEnumerable<Setting> Bound<T>(Func<T, IEnumerable<string>> mistakes) => Options(typeof(T))
        .Select(option => Of(typeof(T).Name, option, (key, source, text) => Catching(() =>
        {
            T options = Sources.With(source, $"Store:{key}", text).GetSection("Store").Get<T>()!;
            return (ValueOf(options, key), string.Join('\n', mistakes(options)));
        })))
        .Select(setting => setting with
        {
            Kind = setting.Kind switch { Kind.Switch => Kind.BoundSwitch, Kind.Size => Kind.Number, var kind => kind },
        });

    private static (object?, string) ReadClient(string key, string source, string text)
    {
        object? value = null;
        ServiceProvider services = new ServiceCollection().AddSingleton<IConfiguration>(Sources.With(source, $"RaftKv:Client:{key}", text))
            .AddRaftKvClient(options => value = ValueOf(options, key)).BuildServiceProvider();
        string messages = Catching(() => (services.GetRequiredService<RaftKvClient>(), "")).Messages;
        services.DisposeAsync().AsTask().GetAwaiter().GetResult();
        return (value, messages.Replace("The endpoint", "EndPoints", StringComparison.Ordinal));
    }

    private static Setting InConnectionString((string Key, Type Type) option) => new(
        "connection string", option.Key, KindOf(option.Key, option.Type), ["query"], (_, text) => Catching(() =>
        {
            RaftKvClientOptions given = new() { EndPoints = $"etcd://a?{option.Key}={Uri.EscapeDataString(text)}" };
            object? read = typeof(RaftKvClient).Assembly.GetType("RaftKv.Client.Settings.ConnectionStringParser")!
                .GetMethod("ExpandConnectionString")!.Invoke(null, BindingFlags.DoNotWrapExceptions, null, [given], null);
            return (ValueOf(read, option.Key), "");
        }));

    private static (object?, string) ReadFlag(string name, string source, string text, string scratch)
    {
        string file = Path.Combine(scratch, "etcd.conf");
        if (source is "YAML" or "JSON")
            File.WriteAllText(file, source == "JSON" ? $"{{\"{name}\": {Sources.Literal(text)}}}" : $"{name}: {Yaml(text)}");
        string[] arguments = source switch { "command line" => [$"--{name}={text}"], "environment" => [], _ => [$"--config-file={file}"] };
        Dictionary<string, string> variables = source == "environment" ? new() { [FlagDefinition.ToEnvironmentVariableName(name)] = text } : [];
        (object? value, string messages) = Catching(() =>
        {
            FlagValues values = SettingsReader.Read(arguments, variables);
            return (KindOf(FlagTable.FlagsByName[name]) switch
            {
                Kind.GoSwitch => values.GetBool(name),
                Kind.GoNumber => values.GetNumber(name),
                Kind.GoDuration => values.GetDuration(name),
                Kind.Urls => string.Join(',', values.GetUrls(name)),
                Kind.Folder when new ServerSettings(values) is not null => values.GetText(name),
                _ => (object)values.GetText(name),
            }, "");
        });
        return (value, messages.Replace(FlagDefinition.ToEnvironmentVariableName(name), name, StringComparison.Ordinal));
    }

    private static string Yaml(string text) => text.StartsWith('%') || text.Contains('\n', StringComparison.Ordinal) ? Sources.Literal(text) : text;

    private static (object? Value, string Messages) Catching(Func<(object?, string)> read)
    {
        try
        {
            return read();
        }
        catch (Exception e) when (e is RaftKvException or InvalidOperationException or SettingsException or UsageException)
        {
            return (null, e.Message);
        }
    }
}
