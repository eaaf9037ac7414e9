using System.Text.Json.Serialization;

namespace RaftKv.Released.Behavior;

[JsonSerializable(typeof(string))]
[JsonSerializable(typeof(int))]
internal sealed partial class Json : JsonSerializerContext;
