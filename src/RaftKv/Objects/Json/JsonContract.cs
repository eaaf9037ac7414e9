using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>
/// The metadata that a generated JSON context provides for a state and its commands. All objects with that context share one instance.
/// </summary>
internal sealed class JsonContract<TState>
    where TState : class, new()
{
    private static readonly ConditionalWeakTable<Type, JsonContract<TState>> Cache = [];

    private readonly ConcurrentDictionary<Type, TypeLayout> _layouts = new();

    private JsonContract([DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] Type contextType)
    {
        Context = contextType;
        if (contextType.GetProperty("Default", BindingFlags.Public | BindingFlags.Static)?.GetValue(null) is not JsonSerializerContext context)
            throw new ArgumentException($"{Context.Name} is not a generated context. Make it partial, and add [JsonSerializable] for each type.");
        JsonDefaults defaults = new();
        JsonSerializerOptions full = new(context.Options)
        {
            UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
            TypeInfoResolver = context.WithAddedModifier(JsonCoverage.RefuseDerived),
        };
        JsonSerializerOptions stored = new(full) { TypeInfoResolver = full.TypeInfoResolver.WithAddedModifier(defaults.Modify) };
        full.MakeReadOnly();
        stored.MakeReadOnly();
        FullState = full.TryGetTypeInfo(typeof(TState), out JsonTypeInfo? state)
            ? (JsonTypeInfo<TState>)state
            : throw new ArgumentException(MissingTypeMessage(typeof(TState)));
        State = (JsonTypeInfo<TState>)stored.GetTypeInfo(typeof(TState));
        List<JsonCommand> commands = [];
        foreach (PropertyInfo property in contextType.GetProperties(BindingFlags.Public | BindingFlags.Instance))
        {
            if (property.GetValue(context) is JsonTypeInfo { Type: { IsAbstract: false } type } && type.IsAssignableTo(typeof(ICommand<TState>)))
                commands.Add(new JsonCommand(property.Name, Encoding.UTF8.GetBytes(property.Name), stored.GetTypeInfo(type)));
        }
        if (commands.Count == 0)
        {
            throw new ArgumentException(
                $"{Context.Name} has no command for {typeof(TState).Name}: add [JsonSerializable] to the context for each command type.");
        }
        (Commands, CommandsByType) =
            ([.. commands], commands.DistinctBy(static entry => entry.Info.Type).ToDictionary(static entry => entry.Info.Type));
        JsonTypeInfo[] roots = [State, .. commands.Select(static command => command.Info)];
        JsonCoverage.ThrowIfMembersLost(roots);
        JsonTypeInfo[] types = [.. JsonCoverage.ReachableTypes(roots).Select(static entry => entry.Info)];
        defaults.IsDisabled = types.Any(static owner => owner.Properties.Any(property => JsonCoverage.IsPopulated(property, owner)
            && owner.Options.TryGetTypeInfo(property.PropertyType, out JsonTypeInfo? propertyInfo) && propertyInfo.Kind == JsonTypeInfoKind.Object));
        Schema = new SchemaBuilder(full, defaults).Build(State, commands.Select(static command => (command.Name, command.Info)));
        SchemaBytes = Schema.Write();
        bool hasConverters = types.Any(static info => info.Converter.GetType().Assembly != typeof(JsonConverter).Assembly
            || info.Properties.Any(static property => property.CustomConverter is not null));
        string? initialLoss = CheckInitialState(hasConverters);
        Risks = JsonCoverage.FindRisks(State) ?? initialLoss;
    }

    public Type Context { get; }

    /// <summary>Serializes the state for storage, omitting empty values.</summary>
    public JsonTypeInfo<TState> State { get; }

    /// <summary>Serializes the state including empty values.</summary>
    public JsonTypeInfo<TState> FullState { get; }

    public JsonCommand[] Commands { get; }

    public Dictionary<Type, JsonCommand> CommandsByType { get; }

    public ObjectSchema Schema { get; }

    public byte[] SchemaBytes { get; }

    /// <summary>Warnings about members that a snapshot would not preserve, found before any command runs. Null if there are none.</summary>
    public string? Risks { get; }

    /// <param name="contextType">A generated context. Trimming keeps its properties, which are the only list of its types.</param>
    /// <exception cref="ArgumentException">The context lacks the state or the commands, or would not serialize all their members.</exception>
    public static JsonContract<TState> Of([DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] Type contextType) =>
        Cache.TryGetValue(contextType, out JsonContract<TState>? cached)
            ? cached
            : Cache.GetOrAdd(contextType, new JsonContract<TState>(contextType));

    public StateFingerprint Fingerprint(TState state) => new(state, LayoutOf);

    public string MissingTypeMessage(Type type) => $"{Context.Name} does not know {type.Name}: add [JsonSerializable(typeof({type.Name}))] to it.";

    private TypeLayout LayoutOf(object value) =>
        _layouts.GetOrAdd(value.GetType(), static (_, args) => new TypeLayout(args.value, args.Options), (value, State.Options));

    // Round-trips a new state. Throws only for states that release 4ad1ca47 also rejected. Any other state must still open, because it may have
    // stored commands, so its problem is returned as a warning.
    private string? CheckInitialState(bool hasConverters)
    {
        TState initial = new();
        bool wasChecked = State.CreateObject is not null;
        StateFingerprint original, full, stored;
        try
        {
            (full, stored, original) = (FingerprintCopy(FullState), FingerprintCopy(State), Fingerprint(initial));
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            string reason = JsonFailureLocator.Explain(initial, FullState, failure);
            return wasChecked ? throw new ArgumentException(reason, failure) : reason;
        }
        return wasChecked && !hasConverters && original.FindLostComparers(full) is { } comparers
            ? throw new ArgumentException(comparers)
            : original.FindLoss(stored);

        StateFingerprint FingerprintCopy(JsonTypeInfo<TState> info) =>
            Fingerprint(JsonSerializer.Deserialize(JsonSerializer.SerializeToUtf8Bytes(initial, info), info)!);
    }
}

/// <summary>A command type, named after its property in the generated context.</summary>
internal sealed record JsonCommand(string Name, byte[] Utf8Name, JsonTypeInfo Info);
