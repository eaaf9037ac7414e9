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
internal sealed class ObjectJsonContract<TState>
    where TState : class, new()
{
    private static readonly ConditionalWeakTable<Type, ObjectJsonContract<TState>> Cache = [];

    private readonly ConcurrentDictionary<Type, TypeLayout> _layouts = new();

    private ObjectJsonContract([DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] Type contextType)
    {
        ContextType = contextType;
        if (contextType.GetProperty("Default", BindingFlags.Public | BindingFlags.Static)?.GetValue(null) is not JsonSerializerContext context)
            throw new ArgumentException($"{ContextType.Name} is not a generated context. Make it partial, and add [JsonSerializable] for each type.");
        JsonDefaultValueOmitter defaultValueOmitter = new();
        JsonSerializerOptions optionsWithEmptyValues = new(context.Options)
        {
            UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
            TypeInfoResolver = context.WithAddedModifier(JsonRoundTripValidator.RejectUndeclaredDerivedTypes),
        };
        JsonSerializerOptions storageOptions = new(optionsWithEmptyValues)
        {
            TypeInfoResolver = optionsWithEmptyValues.TypeInfoResolver.WithAddedModifier(defaultValueOmitter.ModifyTypeInfo),
        };
        optionsWithEmptyValues.MakeReadOnly();
        storageOptions.MakeReadOnly();
        StateTypeInfoWithEmptyValues = optionsWithEmptyValues.TryGetTypeInfo(typeof(TState), out JsonTypeInfo? state)
            ? (JsonTypeInfo<TState>)state
            : throw new ArgumentException(MissingTypeMessage(typeof(TState)));
        StateTypeInfo = storageOptions.GetTypeInfo<TState>();
        List<JsonCommandType> commandTypes = [];
        foreach (PropertyInfo property in contextType.GetProperties(BindingFlags.Public | BindingFlags.Instance))
        {
            if (property.GetValue(context) is JsonTypeInfo { Type: { IsAbstract: false } type } && type.IsAssignableTo(typeof(ICommand<TState>)))
                commandTypes.Add(new JsonCommandType(property.Name, Encoding.UTF8.GetBytes(property.Name), storageOptions.GetTypeInfo(type)));
        }
        if (commandTypes.Count == 0)
        {
            throw new ArgumentException(
                $"{ContextType.Name} has no command for {typeof(TState).Name}: add [JsonSerializable] to the context for each command type.");
        }
        (CommandTypes, CommandsByType) =
            ([.. commandTypes], commandTypes.DistinctBy(static entry => entry.TypeInfo.Type).ToDictionary(static entry => entry.TypeInfo.Type));
        JsonTypeInfo[] rootTypeInfos = [StateTypeInfo, .. commandTypes.Select(static command => command.TypeInfo)];
        JsonRoundTripValidator.ThrowIfUnionReachable(rootTypeInfos);
        JsonRoundTripValidator.ThrowIfMembersLost(rootTypeInfos);
        JsonTypeInfo[] reachableTypeInfos = [.. JsonMembers.ReachableTypes(rootTypeInfos).Select(static entry => entry.Info)];
        defaultValueOmitter.IsDisabled = reachableTypeInfos.Any(
            static declaringTypeInfo => declaringTypeInfo.Properties.Any(
                property => JsonMembers.IsPopulatedInPlace(property, declaringTypeInfo)
            && declaringTypeInfo.Options.TryGetTypeInfo(property.PropertyType, out JsonTypeInfo? propertyTypeInfo)
            && propertyTypeInfo.Kind == JsonTypeInfoKind.Object));
        Schema = new ObjectSchemaBuilder(optionsWithEmptyValues, defaultValueOmitter).Build(
            StateTypeInfo, commandTypes.Select(static command => (command.Name, command.TypeInfo)));
        SchemaBytes = Schema.Encode();
        bool hasCustomConverters = reachableTypeInfos.Any(static info => info.Converter.GetType().Assembly != typeof(JsonConverter).Assembly
            || info.Properties.Any(static property => property.CustomConverter is not null));
        string? initialStateWarning = CheckInitialStateRoundTrip(hasCustomConverters);
        SerializationWarnings = JsonRoundTripValidator.FindWarnings(StateTypeInfo) ?? initialStateWarning;
    }

    public Type ContextType { get; }

    /// <summary>Serializes the state for storage, omitting empty values.</summary>
    public JsonTypeInfo<TState> StateTypeInfo { get; }

    /// <summary>Serializes the state including empty values.</summary>
    public JsonTypeInfo<TState> StateTypeInfoWithEmptyValues { get; }

    public JsonCommandType[] CommandTypes { get; }

    public Dictionary<Type, JsonCommandType> CommandsByType { get; }

    public ObjectSchema Schema { get; }

    public byte[] SchemaBytes { get; }

    /// <summary>Warnings about members that a snapshot would not preserve, found before any command runs. Null if there are none.</summary>
    public string? SerializationWarnings { get; }

    /// <param name="contextType">A generated context. Trimming keeps its properties, which are the only list of its types.</param>
    /// <exception cref="ArgumentException">The context lacks the state or the commands, or would not serialize all their members.</exception>
    public static ObjectJsonContract<TState> Of([DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] Type contextType) =>
        Cache.TryGetValue(contextType, out ObjectJsonContract<TState>? cached)
            ? cached
            : Cache.GetOrAdd(contextType, new ObjectJsonContract<TState>(contextType));

    public StateFingerprint ComputeFingerprint(TState state) => new(state, LayoutOf);

    public string MissingTypeMessage(Type type) =>
        $"{ContextType.Name} does not know {type.Name}: add [JsonSerializable(typeof({type.Name}))] to it.";

    private TypeLayout LayoutOf(object value) =>
        _layouts.GetOrAdd(value.GetType(), static (_, args) => new TypeLayout(args.value, args.Options), (value, StateTypeInfo.Options));

    // Round-trips a new state. Throws only for states that release 0.1 also rejected. Any other state must still open, because it may have
    // stored commands, so its problem is returned as a warning.
    private string? CheckInitialStateRoundTrip(bool hasCustomConverters)
    {
        TState initialState = new();
        bool throwsOnFailure = StateTypeInfo.CreateObject is not null;
        StateFingerprint originalFingerprint, fingerprintWithEmptyValues, storedFingerprint;
        try
        {
            (fingerprintWithEmptyValues, storedFingerprint, originalFingerprint) =
                (FingerprintAfterRoundTrip(StateTypeInfoWithEmptyValues), FingerprintAfterRoundTrip(StateTypeInfo), ComputeFingerprint(initialState));
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            string reason = JsonFailureLocator.Explain(initialState, StateTypeInfoWithEmptyValues, failure);
            return throwsOnFailure ? throw new ArgumentException(reason, failure) : reason;
        }
        return throwsOnFailure && !hasCustomConverters
            && originalFingerprint.DescribeLostComparers(fingerprintWithEmptyValues) is { } lostComparersMessage
            ? throw new ArgumentException(lostComparersMessage)
            : originalFingerprint.DescribeRoundTripLoss(storedFingerprint);

        StateFingerprint FingerprintAfterRoundTrip(JsonTypeInfo<TState> info) =>
            ComputeFingerprint(JsonSerializer.Deserialize(JsonSerializer.SerializeToUtf8Bytes(initialState, info), info)!);
    }
}

/// <summary>A command type, named after its property in the generated context.</summary>
internal sealed record JsonCommandType(string Name, byte[] Utf8Name, JsonTypeInfo TypeInfo);
