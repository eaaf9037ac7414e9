using System.Text.Json.Serialization;

namespace RaftKv.Operations;

/// <summary>The JSON context for messages between operators and members (docs/internals/wire.md).</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(OperatorRequest))]
[JsonSerializable(typeof(OperatorResponse))]
internal sealed partial class OperatorJsonContext : JsonSerializerContext;
