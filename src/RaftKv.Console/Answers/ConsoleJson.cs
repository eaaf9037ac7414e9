using System.Text.Json.Serialization;

namespace RaftKv.WebConsole.Answers;

/// <summary>The source-generated JSON serializers for requests and responses.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(StatusAnswer))]
[JsonSerializable(typeof(KeyPageAnswer))]
[JsonSerializable(typeof(KeyAnswer))]
[JsonSerializable(typeof(HistoryAnswer))]
[JsonSerializable(typeof(ChangesAnswer))]
[JsonSerializable(typeof(LeasesAnswer))]
[JsonSerializable(typeof(ObjectsAnswer))]
[JsonSerializable(typeof(QueueAnswer))]
[JsonSerializable(typeof(ItemsAnswer))]
[JsonSerializable(typeof(WorkParameters))]
[JsonSerializable(typeof(DeadLetterParameters))]
[JsonSerializable(typeof(ErrorAnswer))]
[JsonSerializable(typeof(DoneAnswer))]
[JsonSerializable(typeof(KeyChange))]
[JsonSerializable(typeof(OperatorParameters))]
internal sealed partial class ConsoleJson : JsonSerializerContext;
