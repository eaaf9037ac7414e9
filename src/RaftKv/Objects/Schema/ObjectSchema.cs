using System.IO.Compression;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftKv.Objects;

/// <summary>
/// Describes the state and the commands of one build. An object's stored schema is the union of the schemas of all builds that have run it.
/// </summary>
internal sealed class ObjectSchema
{
    /// <summary>The name of the state's class, for messages.</summary>
    public string Name { get; set; } = "";

    public JsonShape State { get; set; } = new();

    /// <summary>The commands, as <see cref="JsonShape.Members"/>.</summary>
    public JsonShape Commands { get; set; } = new();

    /// <summary>In the stored schema, the number of builds that have extended it.</summary>
    public int Generation { get; set; }

    /// <exception cref="InvalidDataException">The bytes are not a schema.</exception>
    public static ObjectSchema Decode(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            using DeflateStream json = new(new MemoryStream(bytes.ToArray()), CompressionMode.Decompress);
            return (JsonSerializer.Deserialize(json, SchemaJsonContext.Default.ObjectSchema)
                ?? throw new JsonException("The schema is the JSON value null.")).ResolveRecursiveShapes();
        }
        catch (JsonException jsonError)
        {
            throw new InvalidDataException($"A stored schema is malformed: {jsonError.Message}");
        }
    }

    public byte[] Encode()
    {
        using MemoryStream bytes = new();
        using (DeflateStream json = new(bytes, CompressionLevel.Optimal, leaveOpen: true))
            JsonSerializer.Serialize(json, this, SchemaJsonContext.Default.ObjectSchema);
        return bytes.ToArray();
    }

    public ObjectSchema ResolveRecursiveShapes()
    {
        State.ResolveRecursiveShapes([]);
        Commands.ResolveRecursiveShapes([]);
        return this;
    }

    /// <summary>Returns the path of a stored property of this schema's state that the other schema lacks, or null if there is none.</summary>
    public string? FindPropertyUnknownTo(ObjectSchema other) => State.EnumerateWithCounterparts(other.State, Name)
        .Where(static pair => pair.Other is null && !pair.Own.IsComputed).Select(static pair => pair.Path).FirstOrDefault();

    /// <summary>Rejects a build that would read stored enum values as other members.</summary>
    /// <exception cref="InvalidDataException">An enum member's number differs from that in the stored schema.</exception>
    public void RequireSameEnumValues(ObjectSchema storedSchema)
    {
        foreach ((string path, JsonShape localShape, JsonShape? storedShape) in State.EnumerateWithCounterparts(storedSchema.State, Name).Concat(
            Commands.EnumerateWithCounterparts(storedSchema.Commands, "")))
        {
            string[] renumberedEnumMembers =
            [
                .. from name in localShape.Names ?? []
                   let storedEnumValue = storedShape?.Names?.GetValueOrDefault(name.Key)
                   where storedEnumValue is [not '"', ..] && name.Value is [not '"', ..] && storedEnumValue != name.Value
                   select $"{name.Key} = {storedEnumValue}",
            ];
            if (renumberedEnumMembers.Length > 0)
            {
                throw new InvalidDataException($"The enum of {path.TrimStart('.')} is numbered differently in this build, so stored values would "
                    + $"change their meaning. Restore the stored numbers ({string.Join(", ", renumberedEnumMembers)}) and give new "
                    + "members unused numbers.");
            }
        }
    }

    /// <summary>Returns the stored schema extended by this one; null if it already covers this one.</summary>
    public ObjectSchema? ExtendStoredSchema(ObjectSchema? storedSchema)
    {
        ObjectSchema mergedSchema = storedSchema is null ? new ObjectSchema { Name = Name } : Decode(storedSchema.Encode());
        mergedSchema.Generation++;
        // Uses | rather than ||, because both calls must run.
        return MergeShape(State, mergedSchema.State, mergedSchema.Generation) | MergeShape(Commands, mergedSchema.Commands, mergedSchema.Generation)
            ? mergedSchema.ResolveRecursiveShapes()
            : null;
    }

    private static bool MergeShape(JsonShape localShape, JsonShape mergedShape, int generation)
    {
        bool isNew = mergedShape.Since == 0;
        bool hasChanged = isNew || (mergedShape.Omitted is null && localShape.Omitted is not null)
            || (mergedShape.IsComputed && !localShape.IsComputed);
        if (isNew)
            (mergedShape.Since, mergedShape.Up, mergedShape.Initial, mergedShape.IsComputed) =
                (generation, localShape.Up, localShape.Initial, localShape.IsComputed);
        mergedShape.Omitted ??= localShape.Omitted;
        mergedShape.IsComputed &= localShape.IsComputed;
        if (mergedShape.Up > 0)
            return hasChanged;
        foreach ((string name, string json) in localShape.Names ?? [])
            hasChanged |= (mergedShape.Names ??= []).TryAdd(name, json);
        foreach ((string name, JsonShape member) in localShape.Members ?? [])
            hasChanged |= MergeShape(member, GetOrAdd(mergedShape.Members ??= [], name), generation);
        foreach ((string name, JsonShape derivedShape) in localShape.Derived ?? [])
            hasChanged |= MergeShape(derivedShape, GetOrAdd(mergedShape.Derived ??= [], name), generation);
        return (localShape.Items is not null && MergeShape(localShape.Items, mergedShape.Items ??= new JsonShape(), generation)) || hasChanged;
    }

    private static JsonShape GetOrAdd(Dictionary<string, JsonShape> shapes, string name) =>
        shapes.GetValueOrDefault(name) ?? (shapes[name] = new JsonShape());
}

[JsonSourceGenerationOptions(DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault, MaxDepth = 256)]
[JsonSerializable(typeof(ObjectSchema))]
internal sealed partial class SchemaJsonContext : JsonSerializerContext;
