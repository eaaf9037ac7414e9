using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftKv.Tests.Objects.Shapes;

// The same samples under four sets of options. The generator reads only the attributes of the context itself.
[JsonSerializable(typeof(Numbers)), JsonSerializable(typeof(Step<Numbers>)), JsonSerializable(typeof(Values)), JsonSerializable(typeof(Step<Values>))]
[JsonSerializable(typeof(Containers)), JsonSerializable(typeof(Step<Containers>)), JsonSerializable(typeof(Immutables))]
[JsonSerializable(typeof(Step<Immutables>)), JsonSerializable(typeof(Nested)), JsonSerializable(typeof(Step<Nested>))]
[JsonSerializable(typeof(WithLedger)), JsonSerializable(typeof(Step<WithLedger>)), JsonSerializable(typeof(WithObject))]
[JsonSerializable(typeof(Step<WithObject>)), JsonSerializable(typeof(WithStack)), JsonSerializable(typeof(Step<WithStack>))]
[JsonSerializable(typeof(WithHiddenSet)), JsonSerializable(typeof(Step<WithHiddenSet>)), JsonSerializable(typeof(WithHiddenOrder))]
[JsonSerializable(typeof(Step<WithHiddenOrder>)), JsonSerializable(typeof(WithSharedRow)), JsonSerializable(typeof(Step<WithSharedRow>))]
[JsonSerializable(typeof(WithSharedCell)), JsonSerializable(typeof(Step<WithSharedCell>)), JsonSerializable(typeof(WithLiveView))]
[JsonSerializable(typeof(Step<WithLiveView>)), JsonSerializable(typeof(WithSeededList)), JsonSerializable(typeof(Step<WithSeededList>))]
[JsonSerializable(typeof(WithBrokenText)), JsonSerializable(typeof(Step<WithBrokenText>)), JsonSerializable(typeof(WithRounding))]
[JsonSerializable(typeof(Step<WithRounding>)), JsonSerializable(typeof(WithComputed)), JsonSerializable(typeof(Step<WithComputed>))]
[JsonSerializable(typeof(WithDefaultArray)), JsonSerializable(typeof(Step<WithDefaultArray>)), JsonSerializable(typeof(WithInfinity))]
[JsonSerializable(typeof(Step<WithInfinity>)), JsonSerializable(typeof(JsonElement))]
internal sealed partial class PlainJson : JsonSerializerContext;

[JsonSourceGenerationOptions(JsonSerializerDefaults.Web, UseStringEnumConverter = true, WriteIndented = true)]
[JsonSerializable(typeof(Numbers)), JsonSerializable(typeof(Step<Numbers>)), JsonSerializable(typeof(Values)), JsonSerializable(typeof(Step<Values>))]
[JsonSerializable(typeof(Containers)), JsonSerializable(typeof(Step<Containers>)), JsonSerializable(typeof(Immutables))]
[JsonSerializable(typeof(Step<Immutables>)), JsonSerializable(typeof(Nested)), JsonSerializable(typeof(Step<Nested>))]
[JsonSerializable(typeof(WithLedger)), JsonSerializable(typeof(Step<WithLedger>)), JsonSerializable(typeof(WithObject))]
[JsonSerializable(typeof(Step<WithObject>)), JsonSerializable(typeof(WithStack)), JsonSerializable(typeof(Step<WithStack>))]
[JsonSerializable(typeof(WithHiddenSet)), JsonSerializable(typeof(Step<WithHiddenSet>)), JsonSerializable(typeof(WithHiddenOrder))]
[JsonSerializable(typeof(Step<WithHiddenOrder>)), JsonSerializable(typeof(WithSharedRow)), JsonSerializable(typeof(Step<WithSharedRow>))]
[JsonSerializable(typeof(WithSharedCell)), JsonSerializable(typeof(Step<WithSharedCell>)), JsonSerializable(typeof(WithLiveView))]
[JsonSerializable(typeof(Step<WithLiveView>)), JsonSerializable(typeof(WithSeededList)), JsonSerializable(typeof(Step<WithSeededList>))]
[JsonSerializable(typeof(WithBrokenText)), JsonSerializable(typeof(Step<WithBrokenText>)), JsonSerializable(typeof(WithRounding))]
[JsonSerializable(typeof(Step<WithRounding>)), JsonSerializable(typeof(WithComputed)), JsonSerializable(typeof(Step<WithComputed>))]
[JsonSerializable(typeof(WithDefaultArray)), JsonSerializable(typeof(Step<WithDefaultArray>)), JsonSerializable(typeof(WithInfinity))]
[JsonSerializable(typeof(Step<WithInfinity>)), JsonSerializable(typeof(JsonElement))]
internal sealed partial class WebJson : JsonSerializerContext;

[JsonSourceGenerationOptions(DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault, IgnoreReadOnlyFields = true)]
[JsonSerializable(typeof(Numbers)), JsonSerializable(typeof(Step<Numbers>)), JsonSerializable(typeof(Values)), JsonSerializable(typeof(Step<Values>))]
[JsonSerializable(typeof(Containers)), JsonSerializable(typeof(Step<Containers>)), JsonSerializable(typeof(Immutables))]
[JsonSerializable(typeof(Step<Immutables>)), JsonSerializable(typeof(Nested)), JsonSerializable(typeof(Step<Nested>))]
[JsonSerializable(typeof(WithLedger)), JsonSerializable(typeof(Step<WithLedger>)), JsonSerializable(typeof(WithObject))]
[JsonSerializable(typeof(Step<WithObject>)), JsonSerializable(typeof(WithStack)), JsonSerializable(typeof(Step<WithStack>))]
[JsonSerializable(typeof(WithHiddenSet)), JsonSerializable(typeof(Step<WithHiddenSet>)), JsonSerializable(typeof(WithHiddenOrder))]
[JsonSerializable(typeof(Step<WithHiddenOrder>)), JsonSerializable(typeof(WithSharedRow)), JsonSerializable(typeof(Step<WithSharedRow>))]
[JsonSerializable(typeof(WithSharedCell)), JsonSerializable(typeof(Step<WithSharedCell>)), JsonSerializable(typeof(WithLiveView))]
[JsonSerializable(typeof(Step<WithLiveView>)), JsonSerializable(typeof(WithSeededList)), JsonSerializable(typeof(Step<WithSeededList>))]
[JsonSerializable(typeof(WithBrokenText)), JsonSerializable(typeof(Step<WithBrokenText>)), JsonSerializable(typeof(WithRounding))]
[JsonSerializable(typeof(Step<WithRounding>)), JsonSerializable(typeof(WithComputed)), JsonSerializable(typeof(Step<WithComputed>))]
[JsonSerializable(typeof(WithDefaultArray)), JsonSerializable(typeof(Step<WithDefaultArray>)), JsonSerializable(typeof(WithInfinity))]
[JsonSerializable(typeof(Step<WithInfinity>)), JsonSerializable(typeof(JsonElement))]
internal sealed partial class SparseJson : JsonSerializerContext;

[JsonSourceGenerationOptions(
    NumberHandling = JsonNumberHandling.AllowNamedFloatingPointLiterals, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(Numbers)), JsonSerializable(typeof(Step<Numbers>)), JsonSerializable(typeof(Values)), JsonSerializable(typeof(Step<Values>))]
[JsonSerializable(typeof(Containers)), JsonSerializable(typeof(Step<Containers>)), JsonSerializable(typeof(Immutables))]
[JsonSerializable(typeof(Step<Immutables>)), JsonSerializable(typeof(Nested)), JsonSerializable(typeof(Step<Nested>))]
[JsonSerializable(typeof(WithLedger)), JsonSerializable(typeof(Step<WithLedger>)), JsonSerializable(typeof(WithObject))]
[JsonSerializable(typeof(Step<WithObject>)), JsonSerializable(typeof(WithStack)), JsonSerializable(typeof(Step<WithStack>))]
[JsonSerializable(typeof(WithHiddenSet)), JsonSerializable(typeof(Step<WithHiddenSet>)), JsonSerializable(typeof(WithHiddenOrder))]
[JsonSerializable(typeof(Step<WithHiddenOrder>)), JsonSerializable(typeof(WithSharedRow)), JsonSerializable(typeof(Step<WithSharedRow>))]
[JsonSerializable(typeof(WithSharedCell)), JsonSerializable(typeof(Step<WithSharedCell>)), JsonSerializable(typeof(WithLiveView))]
[JsonSerializable(typeof(Step<WithLiveView>)), JsonSerializable(typeof(WithSeededList)), JsonSerializable(typeof(Step<WithSeededList>))]
[JsonSerializable(typeof(WithBrokenText)), JsonSerializable(typeof(Step<WithBrokenText>)), JsonSerializable(typeof(WithRounding))]
[JsonSerializable(typeof(Step<WithRounding>)), JsonSerializable(typeof(WithComputed)), JsonSerializable(typeof(Step<WithComputed>))]
[JsonSerializable(typeof(WithDefaultArray)), JsonSerializable(typeof(Step<WithDefaultArray>)), JsonSerializable(typeof(WithInfinity))]
[JsonSerializable(typeof(Step<WithInfinity>)), JsonSerializable(typeof(JsonElement))]
internal sealed partial class LenientJson : JsonSerializerContext;
