using System.Text.Json.Serialization;

namespace RaftKv.Diagnostics;

/// <summary>The JSON context for diagnostic data, as sent between members and to tools.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(ClusterFacts))]
[JsonSerializable(typeof(MemberFacts))]
internal sealed partial class DiagnosticsJsonContext : JsonSerializerContext;
