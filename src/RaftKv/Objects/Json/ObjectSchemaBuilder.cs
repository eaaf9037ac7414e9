using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>Derives a build's <see cref="ObjectSchema"/> from its JSON metadata.</summary>
/// <param name="options">Options that omit nothing.</param>
/// <param name="defaultValueOmitter">The defaults of the properties that are passed in.</param>
internal sealed class ObjectSchemaBuilder(JsonSerializerOptions options, JsonDefaultValueOmitter defaultValueOmitter)
{
    // Mutually referencing types have exponentially many paths. Beyond these limits, the deepest paths are left out of the schema.
    private const int ShapesMax = 8192;
    private const int DepthMax = 48;
    private const int InitialValueLengthMax = 256;

    private readonly Queue<(JsonShape Shape, JsonTypeInfo Info, Type[] Ancestors)> _shapesToPopulate = new();
    private int _shapeCount;

    public ObjectSchema Build(JsonTypeInfo stateTypeInfo, IEnumerable<(string Name, JsonTypeInfo Info)> commands)
    {
        ObjectSchema schema = new() { Name = stateTypeInfo.Type.Name, State = CreateShape(stateTypeInfo.Type, stateTypeInfo, []) };
        schema.Commands.Members = commands.ToDictionary(static command => command.Name, command => CreateShape(command.Info.Type, stateTypeInfo, []));
        while (_shapeCount < ShapesMax && _shapesToPopulate.TryDequeue(out (JsonShape Shape, JsonTypeInfo Info, Type[] Ancestors) pendingShape))
            PopulateShape(pendingShape.Shape, pendingShape.Info, [.. pendingShape.Ancestors, pendingShape.Info.Type]);
        return schema.ResolveRecursiveShapes();
    }

    private JsonShape CreateShape(Type declaredType, JsonTypeInfo declaringTypeInfo, Type[] ancestors, JsonConverter? converter = null)
    {
        _shapeCount++;
        Type type = Nullable.GetUnderlyingType(declaredType) ?? declaredType;
        JsonShape shape = new() { RejectsNull = type == declaredType && (type.IsPrimitive || type.IsEnum || type == typeof(decimal)) };
        if (type.IsEnum)
            shape.Names = Enum.GetNames(type).ToDictionary(static name => name, name => EnumValueToJson(type, name, converter));
        else if (converter is not null || !declaringTypeInfo.Options.TryGetTypeInfo(type, out JsonTypeInfo? typeInfo))
            return shape;
        else if (typeInfo.Kind == JsonTypeInfoKind.None)
            shape.Type = type.Namespace == nameof(System) ? type.Name : null;
        else if (Array.LastIndexOf(ancestors, type) is >= 0 and var ancestorIndex)
            shape.Up = ancestors.Length - ancestorIndex;
        else if (ancestors.Length < DepthMax)
            _shapesToPopulate.Enqueue((shape, typeInfo, ancestors));
        return shape;
    }

    private void PopulateShape(JsonShape shape, JsonTypeInfo typeInfo, Type[] ancestors)
    {
        if (typeInfo.Kind != JsonTypeInfoKind.Object)
        {
            shape.Items = CreateShape(typeInfo.ElementType!, typeInfo, ancestors);
            shape.Keys = typeInfo.KeyType is { } keyType ? CreateShape(keyType, typeInfo, ancestors) : null;
            return;
        }
        shape.Members = [];
        foreach (JsonPropertyInfo property in typeInfo.Properties)
        {
            shape.IsOpen |= property.IsExtensionData;
            if (!property.IsExtensionData)
                shape.Members[property.Name] = CreateMemberShape(property, typeInfo, ancestors);
        }
        if (typeInfo.PolymorphismOptions is not { } polymorphism)
            return;
        (shape.Discriminator, shape.Derived) = (polymorphism.TypeDiscriminatorPropertyName, []);
        foreach (JsonDerivedType derived in polymorphism.DerivedTypes.Where(static derived => derived.TypeDiscriminator is not null))
            shape.Derived[$"{derived.TypeDiscriminator}"] = CreateShape(derived.DerivedType, typeInfo, ancestors);
    }

    private JsonShape CreateMemberShape(JsonPropertyInfo property, JsonTypeInfo declaringTypeInfo, Type[] ancestors)
    {
        if (!JsonMembers.SurvivesRoundTrip(property, declaringTypeInfo))
            return new JsonShape { IsComputed = true };
        JsonShape shape = CreateShape(property.PropertyType, declaringTypeInfo, ancestors, property.CustomConverter);
        shape.IsRequired = property.IsRequired;
        if (defaultValueOmitter.FindDefaults(property) is not { } propertyDefaults
            || ToJson(propertyDefaults.InitialValue, property.PropertyType, property.CustomConverter) is not { } initialValueJson)
            return shape;
        shape.Initial = initialValueJson.Length <= InitialValueLengthMax ? initialValueJson : null;
        shape.Omitted = propertyDefaults.IsOmitted && !defaultValueOmitter.IsDisabled ? initialValueJson : null;
        shape.LostInitializer = propertyDefaults.IsResetWhenMissing ? initialValueJson : null;
        shape.WasOmittedByOptions = propertyDefaults.WasOmittedByOptions;
        object? typeDefault = JsonTypeState.DefaultOf(property.PropertyType);
        if (propertyDefaults is { WasOmittedByOptions: true, IsOmitted: false } && !Equals(propertyDefaults.InitialValue, typeDefault)
            && property.AssociatedParameter is null && JsonDefaultValueOmitter.IsInitOnly(property))
            shape.MissingBeforeSchema = ToJson(typeDefault, property.PropertyType, property.CustomConverter);
        return shape;
    }

    private string EnumValueToJson(Type type, string name, JsonConverter? converter) =>
        ToJson(Enum.Parse(type, name), type, converter) ?? $"\"{name}\"";

    private string? ToJson(object? value, Type type, JsonConverter? converter) => JsonDefaultValueOmitter.InvokeOrNull(() =>
    {
        if (value is null)
            return "null";
        JsonSerializerOptions effectiveOptions = converter is null ? options : new JsonSerializerOptions(options) { Converters = { converter } };
        return JsonSerializer.Serialize(value, effectiveOptions.GetTypeInfo(type));
    });
}
