using System.Text.Json.Serialization;

namespace RaftKv.WebConsole.Responses;

/// <summary>The source-generated JSON serializers for requests and responses.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(ClusterStatusResponse))]
[JsonSerializable(typeof(KeyPageResponse))]
[JsonSerializable(typeof(KeyResponse))]
[JsonSerializable(typeof(HistoryResponse))]
[JsonSerializable(typeof(ChangesResponse))]
[JsonSerializable(typeof(LeasesResponse))]
[JsonSerializable(typeof(LocksResponse))]
[JsonSerializable(typeof(LockResponse))]
[JsonSerializable(typeof(ObjectsResponse))]
[JsonSerializable(typeof(QueueResponse))]
[JsonSerializable(typeof(QueueItemsResponse))]
[JsonSerializable(typeof(QueueGroupResponse))]
[JsonSerializable(typeof(JobQueueActionRequest))]
[JsonSerializable(typeof(DeadLetterParameters))]
[JsonSerializable(typeof(ErrorResponse))]
[JsonSerializable(typeof(SuccessResponse))]
[JsonSerializable(typeof(KeyEditRequest))]
[JsonSerializable(typeof(AdminActionRequest))]
internal sealed partial class ConsoleJsonContext : JsonSerializerContext;
