using System.Text.Json.Serialization;

namespace RaftKv.Diagnostics;

/// <summary>How facts travel between members, and to whoever examines them.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(ClusterFacts))]
[JsonSerializable(typeof(MemberFacts))]
internal sealed partial class FactsJson : JsonSerializerContext;
