using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv;

/// <summary>What deserializing has passed over.</summary>
[Flags]
internal enum SkippedMembers
{
    None = 0,

    /// <summary>The value may have a member that its type does not know.</summary>
    Unknown = 1,

    /// <summary>Such a member may be a known one in another casing.</summary>
    OtherCasing = 2,
}

/// <summary>Deserializes a value, and notices the members that its type does not know.</summary>
/// <remarks>
/// It gives every type an extension data property that stores nothing. The serializer uses that property only for an unknown member, so other values
/// cost nothing extra. A second pass over the JSON would slow down every read.
/// </remarks>
internal sealed class UnknownMemberDetector(IJsonTypeInfoResolver inner) : IJsonTypeInfoResolver
{
    private const SkippedMembers Anything = SkippedMembers.Unknown | SkippedMembers.OtherCasing;

    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> DetectingOptions = [];
    private static readonly ConditionalWeakTable<JsonTypeInfo, JsonTypeInfo> DetectingContracts = [];

    [ThreadStatic]
    private static SkippedMembers _skipped;

    public static T? Deserialize<T>(ReadOnlySpan<byte> json, JsonTypeInfo<T> info, out SkippedMembers skipped)
    {
        JsonTypeInfo<T> detecting = (JsonTypeInfo<T>)DetectingContracts.GetValue(info, CreateDetectingContract);
        // A converter may read another value meanwhile.
        SkippedMembers outer = _skipped;
        _skipped = detecting == info ? Anything : SkippedMembers.None;
        try
        {
            T? value = JsonSerializer.Deserialize(json, detecting);
            skipped = _skipped;
            return value;
        }
        finally
        {
            _skipped = outer;
        }
    }

    public JsonTypeInfo? GetTypeInfo(Type type, JsonSerializerOptions options)
    {
        JsonTypeInfo? info = inner.GetTypeInfo(type, options);
        // The serializer asks for this type when it reads extension data of a polymorphic type.
        if (info is null && type == typeof(JsonElement))
            return JsonMetadataServices.CreateValueInfo<JsonElement>(options, JsonMetadataServices.JsonElementConverter);
        if (info is not { Kind: JsonTypeInfoKind.Object })
            return info;
        if (info.Properties.FirstOrDefault(static property => property.IsExtensionData) is { } own)
        {
            own.Get = own.Get is not { } get ? null : owner =>
            {
                _skipped = Anything;
                return get(owner);
            };
        }
        else if ((info.UnmappedMemberHandling ?? options.UnmappedMemberHandling) == JsonUnmappedMemberHandling.Skip)
        {
            info.Properties.Add(CreateSinkProperty(info));
        }
        return info;
    }

    // A contract that was built or changed by hand cannot be derived from its options, so it is used as it is.
    private static JsonTypeInfo CreateDetectingContract(JsonTypeInfo info)
    {
        if (info.Options.TypeInfoResolver is null || !info.Options.TryGetTypeInfo(info.Type, out JsonTypeInfo? resolved) || resolved != info)
            return info;
        return DetectingOptions.GetValue(info.Options, static options =>
        {
            JsonSerializerOptions detecting = new(options) { TypeInfoResolver = new UnknownMemberDetector(options.TypeInfoResolver!) };
            detecting.MakeReadOnly();
            return detecting;
        }).GetTypeInfo(info.Type);
    }

    private static JsonPropertyInfo CreateSinkProperty(JsonTypeInfo info)
    {
        Sink sink = new([.. JsonObjectView.NamesOf(info, info.PolymorphismOptions?.TypeDiscriminatorPropertyName)]);
        JsonPropertyInfo property = JsonMetadataServices.CreatePropertyInfo(info.Options, new JsonPropertyInfoValues<Dictionary<string, JsonElement>>
        {
            DeclaringType = info.Type,
            PropertyName = "RaftKv.UnknownMembers",
            IsProperty = true,
            IsPublic = true,
            IsExtensionData = true,
            Getter = _ => sink,
            Setter = static (_, _) => { },
            PropertyTypeInfo = JsonMetadataServices.CreateDictionaryInfo<Dictionary<string, JsonElement>, string, JsonElement>(info.Options, new()
            {
                ObjectCreator = () => sink,
                KeyInfo = JsonMetadataServices.CreateValueInfo<string>(info.Options, JsonMetadataServices.StringConverter),
                ElementInfo = JsonMetadataServices.CreateValueInfo<JsonElement>(info.Options, new SkippingConverter()),
            }),
        });
        // Converters may serialize with the options that they are given.
        (property.ObjectCreationHandling, property.ShouldSerialize) = (JsonObjectCreationHandling.Replace, static (_, _) => false);
        return property;
    }

    /// <summary>A dictionary that stays empty, so that all threads can share it. The serializer adds to it through the interface.</summary>
    private sealed class Sink(string[] knownNames) : Dictionary<string, JsonElement>, IDictionary<string, JsonElement>
    {
        JsonElement IDictionary<string, JsonElement>.this[string key]
        {
            get => this[key];
            set => Notice(key);
        }

        void IDictionary<string, JsonElement>.Add(string key, JsonElement value) => Notice(key);

        private void Notice(string name)
        {
            _skipped |= SkippedMembers.Unknown;
            foreach (string known in knownNames)
            {
                if (JsonObjectView.DifferOnlyInCasing(name, known))
                    _skipped = Anything;
            }
        }
    }

    private sealed class SkippingConverter : JsonConverter<JsonElement>
    {
        public override JsonElement Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
        {
            reader.Skip();
            return default;
        }

        public override void Write(Utf8JsonWriter writer, JsonElement value, JsonSerializerOptions options) => value.WriteTo(writer);
    }
}
